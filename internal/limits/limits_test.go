package limits

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/test/capped"
)

var rewrite = flag.Bool("rewrite", false, "write the reference page")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestPage(t *testing.T) {
	const path = "../../docs/reference/limits.md"
	frame, err := os.ReadFile("testdata/page.txt")
	must(t, err)
	var rows strings.Builder
	for _, l := range table {
		fmt.Fprintf(&rows, "| `%s` | %s | %s | %s |\n", l.Name, l.show(l.Most), l.of, l.note)
	}
	page := strings.Replace(string(frame), "TABLE", rows.String(), 1)
	if *rewrite {
		must(t, os.WriteFile(path, []byte(page), 0o644))
	}
	if have, _ := os.ReadFile(path); string(have) != page {
		t.Errorf("%s is outdated: run make generate", path)
	}
	if !strings.Contains(page, KeyFile.Err().Error()) {
		t.Errorf("the page's example is not %q", KeyFile.Err())
	}
}

func TestReadToTheLimit(t *testing.T) {
	l := &Limit{Most: 3}
	for in, want := range map[string]error{"abc": nil, "abcd": l.Err()} {
		if got, err := l.ReadAll(strings.NewReader(in)); string(got) != "abc" || err != want {
			t.Errorf("of %q came %q, with an error: %v", in, got, err != nil)
		}
	}
}

// A pipe is read if somebody writes and closes it. Otherwise the wait ends.
func TestPipes(t *testing.T) {
	capped.Run(t, 32, func(t *testing.T) {
		pipe := filepath.Join(t.TempDir(), "pipe")
		must(t, syscall.Mkfifo(pipe, 0o600))
		PipeWriter.Most = int64(time.Hour)
		wrote := make(chan error)
		go func() {
			for { // comes after the reader: until then, this open fails
				if w, err := os.OpenFile(pipe, os.O_WRONLY|syscall.O_NONBLOCK, 0); err == nil {
					_, err = w.WriteString("key")
					wrote <- errors.Join(err, w.Close())
					return
				}
				time.Sleep(10 * time.Millisecond)
			}
		}()
		if got, err := KeyFile.ReadFile(pipe); string(got) != "key" || err != nil {
			t.Fatalf("with a writer: %q, %v", got, err)
		}
		must(t, <-wrote)

		PipeWriter.Most = int64(time.Millisecond)
		if _, err := KeyFile.ReadFile(pipe); !errors.Is(err, PipeWriter.Err()) {
			t.Errorf("without a writer: %v", err)
		}
		PipeTime.Most = int64(time.Millisecond)
		w, err := os.OpenFile(pipe, os.O_RDWR, 0)
		must(t, err)
		defer w.Close()
		if _, err := KeyFile.ReadFile(pipe); !errors.Is(err, PipeTime.Err()) {
			t.Errorf("with a silent writer: %v", err)
		}
	})
}

func TestItems(t *testing.T) {
	for text, items := range map[string]int64{`{"a":1,"b":2}`: 1, `[1,2,3]`: 3, `[{},{"a":1,"b":2}]`: 2,
		`{"a":{},"b":[null,null]}`: 4, `["\",[{","\\",1]`: 3} {
		enough, short := &Limit{Most: items}, &Limit{Most: items - 1}
		if enough.CheckJSON([]byte(text)) != nil || short.CheckJSON([]byte(text)) == nil {
			t.Errorf("%s does not count as %d items", text, items)
		}
	}
	if err := RequestItems.CheckJSON([]byte(strings.Repeat("[", 65))); err != JSONDepth.Err() {
		t.Errorf("65 lists in each other: %v", err)
	}
}

// No text hides from the count a list that the decoder finds.
func FuzzItems(f *testing.F) {
	capped.Fuzz(f, 64, func(t *testing.T, data []byte) {
		var list []json.RawMessage
		passes := (&Limit{Most: 2}).CheckJSON(data) == nil
		if json.Unmarshal(data, &list) == nil && passes && len(list) > 2 {
			t.Errorf("%d elements have passed", len(list))
		}
	}, `["\\","\"]",{"a":[]}]`, `[1,2]`, `]}`)
}
