package text

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

var shown = map[string]string{
	"denied\r\nQuorumHeld True": `denied\r\nQuorumHeld True`,
	"\x1b[2Jgone\t\x7f":         `\x1b[2Jgone\t\u007f`,
	"\u009b2Jgone":              `\u009b2Jgone`,
	"a\u202egpj.exe":            `a\u202egpj.exe`,
	"a\u2028b\u0085c":           `a\u2028b\u0085c`,
	"bytes \xff\x00":            `bytes \xff\x00`,
	`Größe "5" µs \ …`:          `Größe "5" µs \ …`,
}

// What a server answers makes no line of its own, and moves no cursor.
func TestPlain(t *testing.T) {
	for in, want := range shown {
		if got := Plain(in); got != want {
			t.Errorf("%q: %q, expected %q", in, got, want)
		}
	}
	if got := Lines("one\n\ttwo\x1b[31m\r"); got != "one\n\ttwo"+`\x1b[31m\r` {
		t.Errorf("%q", got)
	}
}

func TestNameInAnError(t *testing.T) {
	t.Chdir(t.TempDir())
	_, err := os.Stat("a\nb")
	got := Error(errors.Join(fmt.Errorf("read: %w", err), os.Rename("c\nd", "e")))
	if want := "read: stat a\\nb: no such file or directory\nrename c\\nd e: no such file or directory"; got != want {
		t.Errorf("%q, expected %q", got, want)
	}
}

func FuzzPlain(f *testing.F) {
	for in := range shown {
		f.Add(in)
	}
	f.Fuzz(func(t *testing.T, in string) {
		var asText, asJSON bytes.Buffer
		slog.New(slog.NewTextHandler(Writer{&asText}, nil)).Info(in)
		slog.New(slog.NewJSONHandler(Writer{&asJSON}, nil)).Info(in)
		for _, got := range []string{Plain(in) + "\n", asText.String(), asJSON.String()} {
			got = strings.TrimSuffix(got, "\n")
			if !utf8.ValidString(got) || strings.ContainsFunc(got, unicode.IsControl) || Plain(got) != got {
				t.Errorf("%q is shown as %q", in, got)
			}
		}
		var line struct{ Msg string }
		if err := json.Unmarshal(asJSON.Bytes(), &line); err != nil || line.Msg != string([]rune(in)) {
			t.Errorf("%q is read from the log as %q, %v", in, line.Msg, err)
		}
	})
}

func FuzzDecode(f *testing.F) {
	for _, in := range []string{"", "a", "\ufeffa", "\xff\xfea\x00", "\xfe\xff\xd8"} {
		f.Add(in)
	}
	f.Fuzz(func(t *testing.T, in string) {
		got := string(Decode([]byte(in)))
		if len(got) > 2*len(in) || utf8.ValidString(in) && got != strings.TrimPrefix(in, "\ufeff") {
			t.Errorf("%q is read as %q", in, got)
		}
	})
}
