package text

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Plain is text of a server, an archive or a file as it may stand within a line of ours. Line breaks and what a
// terminal would obey are escaped as in Go: \n, \x1b, \u009b. Backslashes stay, so a text may pass more than once.
func Plain(s string) string { return escape(s, "") }

// Lines is Plain for a text whose line breaks and tabs are ours. JSON keeps its meaning.
func Lines(s string) string { return escape(s, "\n\t") }

func escape(s, keep string) string {
	var b strings.Builder
	for s != "" {
		r, n := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && n == 1:
			fmt.Fprintf(&b, `\x%02x`, s[0])
		case !obeyed(r) || strings.ContainsRune(keep, r):
			b.WriteRune(r)
		case r < ' ':
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		default: // JSON's encoders let these through, and JSON knows only this form
			fmt.Fprintf(&b, `\u%04x`, r)
		}
		s = s[n:]
	}
	return b.String()
}

// obeyed are control characters, what turns the direction of writing around, and Unicode's line breaks.
func obeyed(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// Error is Lines for an error. A line break in the name of a file that it is about is escaped too.
func Error(err error) string { return Lines(plainNames(err.Error(), err)) }

func plainNames(said string, cause any) string {
	switch e := cause.(type) {
	case *fs.PathError:
		return strings.ReplaceAll(said, e.Path, Plain(e.Path))
	case *os.LinkError:
		return strings.ReplaceAll(said, e.Error(), Plain(e.Error()))
	case interface{ Unwrap() error }:
		return plainNames(said, e.Unwrap())
	case interface{ Unwrap() []error }:
		for _, one := range e.Unwrap() {
			said = plainNames(said, one)
		}
	}
	return said
}

// Writer passes all that is written through Lines. No character may be split between two writes.
type Writer struct{ To io.Writer }

func (w Writer) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.To, Lines(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}
