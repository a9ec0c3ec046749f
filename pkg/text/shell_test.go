package text

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

var names = []string{"", "two  blanks", "backup(1).db", "$(echo x)", "`bootstrap status`", "it's", "''", "~", "*",
	"=a", "a;b&c", `a\`, "#", "{a,b}", "!!", "a\nb", "\x1b[2J1' $(echo x)\\", "\xff", "Größe\u00a0"}

func TestWord(t *testing.T) {
	for in, want := range map[string]string{"file:///backup/etcd": "file:///backup/etcd",
		"s3://b/e?region=r&ca=/f": "'s3://b/e?region=r&ca=/f'",
		"file:///b'k up":          `'file:///b'\''k up'`, "": "''", "$(id)": "'$(id)'", "~/x": "'~/x'"} {
		if got := Word(in); got != want {
			t.Errorf("%q is %s, expected %s", in, got, want)
		}
	}
}

func TestWordsInAShell(t *testing.T) {
	line := `printf '%s\0'`
	for _, name := range names {
		line += " " + Word(name)
	}
	got, err := exec.CommandContext(t.Context(), "bash", "-c", Plain(line)).Output()
	if want := strings.Join(names, "\x00") + "\x00"; err != nil || string(got) != want {
		t.Errorf("%s: %q, %v", line, got, err)
	}
}

// A word stays whole on its way to the terminal.
func FuzzWord(f *testing.F) {
	for _, name := range names {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		w := Word(name)
		told := "bootstrap recover --from " + w
		want := []string{"the", "node's", w, "isn't", "(`" + told + "`)."}
		if got := Fields(Plain(strings.Join(want, " "))); !slices.Equal(got, want) {
			t.Errorf("%q, expected %q", got, want)
		}
		for _, c := range [][3]string{{"run `", " " + w, "` now"}, {"or: ", " " + w, "\nmore"}, {"or: ", " " + w, ""},
			{"(", " " + w, ")"}, {"    ", "", "\n"}} {
			got := Complete(c[0]+told+c[2], func(args []string) []string { return args[2:] })
			if want := c[0] + told + c[1] + c[2]; got != want {
				t.Errorf("%q, expected %q", got, want)
			}
		}
	})
}
