package durable

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestHalfWrittenBesideTheTarget(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	tmp, dir := t.TempDir(), t.TempDir()
	t.Setenv("TMPDIR", tmp)
	must(unix.Utimes(tmp, []unix.Timeval{{Sec: 1}, {Sec: 1}}))
	must(WriteFile(filepath.Join(dir, "ca.key"), []byte("key"), 0o600))
	if st, err := os.Stat(tmp); err != nil || st.ModTime().Unix() != 1 {
		t.Errorf("a file was made in the folder for temporary files (%v)", err)
	}

	// A rename that fails names the half-written file.
	must(os.Mkdir(filepath.Join(dir, "gate.json"), 0o700))
	var rename *os.LinkError
	if err := WriteFile(filepath.Join(dir, "gate.json"), nil, 0o600); !errors.As(err, &rename) ||
		FinalName(strings.TrimPrefix(rename.Old, dir+"/")) != "gate.json" {
		t.Error(err)
	}
}
