package supportbundle

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/support"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// What a node sends is bounded, stays in its own folder and is looked through once
// more, whoever sent it; what is missing is said.
func TestSupportBundleFile(t *testing.T) {
	var file bytes.Buffer
	b := New(&file, "x", time.Unix(1, 0))
	err := b.part(indexNode{Name: "cp-1", Source: "its agent"},
		&wire.SupportReply{Version: "v1", Problems: []string{"no journal"}, Files: []wire.SupportFile{
			{Path: "logs/a.log", Content: []byte("token: abcdefgh\nend\a"), Size: 900, Cut: true},
			{Path: "manifests/a\n", Content: []byte("env:\n- name: A\n  value: sesame\n")},
			{Path: "../cp-2/b", Content: []byte("b")}, {Path: "/etc/passwd", Content: []byte("c")},
			{Path: "big", Content: make([]byte, support.MaxBytes)},
		}})
	b.problem("status: %v", errors.New("nobody answers"))
	if err := errors.Join(err, b.part(indexNode{Name: "cp-2", Source: "nobody answers", Error: "connection refused"},
		nil), b.Close()); err != nil {
		t.Fatal(err)
	}
	z, err := gzip.NewReader(&file)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if err == io.EOF {
			break
		}
		text, err2 := io.ReadAll(r)
		if err := errors.Join(err, err2); err != nil {
			t.Fatal(err)
		}
		files[h.Name] = string(text)
	}
	if got := files["x/nodes/cp-1/logs/a.log"]; got != "token: <secret>\nend\\a" {
		t.Errorf("a log: %q", got)
	}
	if got := files[`x/nodes/cp-1/manifests/a\n`]; !strings.Contains(got, "value: <secret>") {
		t.Errorf("a manifest as the first release sends it: %q", got)
	}
	if len(files) != 4 {
		t.Errorf("files: %v", files)
	}
	for _, want := range []string{"cp-2 (): nobody answers connection refused", "no journal", "status: nobody answers",
		"nodes/cp-1/logs/a.log (the end of 900)", "../cp-2/b: left out", "big: left out"} {
		if !strings.Contains(files["x/CONTENTS.txt"], want) {
			t.Errorf("no %q in %s", want, files["x/CONTENTS.txt"])
		}
	}
	var index bundleIndex
	if err := json.Unmarshal([]byte(files["x/index.json"]), &index); err != nil || index.V != wire.SupportV ||
		len(index.Nodes) != 2 || len(index.Files) != 2 {
		t.Errorf("index: %v, %+v", err, index)
	}
}
