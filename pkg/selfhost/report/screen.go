package report

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// WatchEvery is the pause between two observations of `status --watch`.
const WatchEvery = 2 * time.Second

// WrapLines wraps each line of s.
func WrapLines(s string) string {
	var b strings.Builder
	for line := range strings.Lines(s) {
		in := len(line) - len(strings.TrimLeft(line, " "))
		b.WriteString(Wrap(line, in) + "\n")
	}
	return b.String()
}

// Screen shows one text after the other. On a terminal each text replaces the one before, and
// only changed lines are written, so that nothing flickers and marked text stays marked.
// Elsewhere a text is printed only if it differs from the one before.
type Screen struct {
	out io.Writer
	// size of the terminal in columns and lines, nil if there is none.
	size func() (w, h int)
	// shown are the lines on the screen below the header.
	shown         []string
	width, height int
	last          string
	since         time.Time
}

func NewScreen(out io.Writer) *Screen {
	w := &Screen{out: out}
	if f, ok := out.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		w.size = func() (int, int) {
			cols, lines, err := term.GetSize(int(f.Fd()))
			if err != nil || cols < 20 || lines < 3 {
				return width, 24
			}
			return cols, lines
		}
	}
	return w
}

func (w *Screen) Show(at time.Time, page string) {
	page = text.Lines(page)
	changed := page != w.last
	if changed {
		w.last, w.since = page, at
	}
	if w.size == nil {
		if changed {
			fmt.Fprintf(w.out, "--- %s\n%s\n", at.UTC().Format(time.DateTime+" UTC"), page)
		}
		return
	}
	w.redraw(w.header(at), strings.Split(strings.TrimRight(page, "\n"), "\n"))
}

// header shows the time, and for how long nothing has changed.
func (w *Screen) header(at time.Time) string {
	s := fmt.Sprintf("%s  every %s, Ctrl-C ends", at.UTC().Format(time.DateTime+" UTC"), WatchEvery)
	if still := at.Sub(w.since).Round(time.Second); still > 0 {
		s += fmt.Sprintf(", unchanged for %s", still)
	}
	return s
}

// redraw writes the changed lines at once.
func (w *Screen) redraw(header string, lines []string) {
	cols, rows := w.size()
	if over := len(lines) - (rows - 2); over > 0 {
		lines = append(lines[:rows-3:rows-3], fmt.Sprintf("… %d lines more; a taller window shows them", over+1))
	}
	var b strings.Builder
	if cols != w.width || rows != w.height {
		b.WriteString("\x1b[2J") // first, or of another size: whatever was there goes
		w.shown, w.width, w.height = nil, cols, rows
	}
	line := func(n int, s string) {
		fmt.Fprintf(&b, "\x1b[%d;1H%s", n, cut(s, cols))
		if utf8.RuneCountInString(s) < cols { // in the last column it would take the last letter
			b.WriteString("\x1b[K")
		}
	}
	line(1, header)
	for i, s := range lines {
		if i >= len(w.shown) || w.shown[i] != s {
			line(i+2, s)
		}
	}
	for i := len(lines); i < len(w.shown); i++ {
		line(i+2, "")
	}
	w.shown = lines
	// The cursor stays below the text, where the prompt appears after Ctrl-C.
	fmt.Fprintf(&b, "\x1b[%d;1H", min(len(lines)+2, rows))
	_, _ = io.WriteString(w.out, b.String()) // a terminal that went away ends the process
}
