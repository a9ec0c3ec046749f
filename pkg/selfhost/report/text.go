package report

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strings"
	"unicode/utf8"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

const width = 80

// OneLine puts a text of several lines on one line.
func OneLine(s string) string { return text.Plain(strings.Join(text.Fields(s), " ")) }

// Wrap breaks s into indented lines of at most 80 columns. A longer word or command gets a line of its own.
func Wrap(s string, indent int) string {
	in := strings.Repeat(" ", indent)
	var lines []string
	line := ""
	for _, w := range text.Fields(s) {
		if line != "" && indent+utf8.RuneCountInString(line)+1+utf8.RuneCountInString(w) > width {
			lines, line = append(lines, in+line), ""
		}
		if line != "" {
			line += " "
		}
		line += w
	}
	return strings.Join(append(lines, in+line), "\n")
}

func cut(s string, n int) string {
	if r := []rune(s); len(r) > n {
		return string(r[:n-1]) + "…"
	}
	return s
}

// column is the format of a table's column in which no cell is cut.
func column[T any](least int, rows []T, cell func(T) string) string {
	for _, r := range rows {
		least = max(least, utf8.RuneCountInString(cell(r)))
	}
	return fmt.Sprintf("%%-%ds", least)
}

// withoutDomain shortens the names of nodes for a table, if they still differ then.
func withoutDomain[T any](nodes []T, name func(T) string) func(string) string {
	short := func(s string) string {
		if net.ParseIP(s) == nil { // a node that was asked by address, and is silent
			s, _, _ = strings.Cut(s, ".")
		}
		return s
	}
	seen := map[string]bool{}
	for _, n := range nodes {
		if seen[short(name(n))] {
			return func(s string) string { return s }
		}
		seen[short(name(n))] = true
	}
	return short
}

func slotOf(m pivot.Member) wire.Slot { return wire.Slot(m.Slot) }

// Printer prints for people. It escapes control characters, which may come from other machines.
type Printer struct{ io.Writer }

func (p Printer) Printf(format string, args ...any) {
	fmt.Fprint(p, text.Lines(fmt.Sprintf(format, args...)))
}

// Sayf also keeps each argument on one line, for text from an archive, a server or a file.
func (p Printer) Sayf(format string, args ...any) {
	for i, v := range args {
		switch v := v.(type) {
		case string:
			args[i] = text.Plain(v)
		case error:
			args[i] = text.Plain(v.Error())
		case fmt.Stringer:
			args[i] = text.Plain(v.String())
		}
	}
	p.Printf(format, args...)
}

// JSON prints for programs, in a form that is harmless on a terminal too.
func JSON(w io.Writer, v any) error {
	enc := json.NewEncoder(text.Writer{To: w})
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

// Bytes is a size in at most six columns: "987B", "1.2M", "105M", "2.0G".
func Bytes(n int64) string {
	const units = "BKMGTPE"
	f, u := float64(n), 0
	for f >= 999.5 && u < len(units)-1 {
		f, u = f/1024, u+1
	}
	if u == 0 || f >= 99.95 {
		return fmt.Sprintf("%.0f%c", f, units[u])
	}
	return fmt.Sprintf("%.1f%c", f, units[u])
}

// Count is "1 segment", "2 segments".
func Count(n int, what string) string {
	if n != 1 {
		what += "s"
	}
	return fmt.Sprintf("%d %s", n, what)
}
