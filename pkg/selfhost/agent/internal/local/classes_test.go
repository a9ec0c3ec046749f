package local

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// On a busy machine the reader fails later than a look waits. Looks must not say "still being read" for ever.
func TestLateFailureOfAReadingIsTold(t *testing.T) {
	id := wire.Identity{DataDir: t.TempDir()}
	if err := os.Symlink("data", id.SlotDir(wire.SlotMember)); err != nil { // a link to itself
		t.Fatal(err)
	}
	reader := filepath.Join(t.TempDir(), "reader")
	if err := os.WriteFile(reader, []byte("#!/bin/sh\nsleep 0.05; exit 1\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	c := NewClasses(id, reader)
	for end := time.Now().Add(20 * time.Second); time.Now().Before(end); <-c.slots[wire.SlotMember].done {
		if _, reading, err := c.Glance(t.Context(), wire.SlotMember); !reading && err != nil {
			t.Log(err)
			return
		}
	}
	t.Error("no look has told the failure")
}
