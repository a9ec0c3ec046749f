package archive

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"filippo.io/age"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
)

// A companion is refused unencrypted, opened by its key alone, and never shows its
// content to who only reads the bucket.
func TestCompanion(t *testing.T) {
	f := newFixture(t)
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	other, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	files := []File{{"/etc/kubernetes/pki/ca.key", 0o600, []byte("the private key")}, {"/etc/kubernetes/pki/ca.crt",
		0o644, []byte("public")}}
	if _, err := f.PutCompanion(t.Context(), f.t, files, nil); !errors.Is(err, ErrPlainCompanion) {
		t.Fatalf("unencrypted: %v", err)
	}
	if all, err := f.Companions(t.Context()); err != nil || len(all) != 0 {
		t.Fatalf("%v, %v", all, err)
	}
	c, err := f.PutCompanion(t.Context(), f.t, files, []age.Recipient{id.Recipient()})
	if err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(f.dir + "/" + c.Key)
	if err != nil || bytes.Contains(raw, []byte("private")) || bytes.Contains(raw, []byte("ca.key")) {
		t.Errorf("it can be read: %v", err)
	}
	all, err := f.Companions(t.Context())
	if err != nil || len(all) != 1 || all[0].Key != c.Key || all[0].Epoch != f.t.Epoch {
		t.Fatalf("%+v, %v", all, err)
	}
	got, err := f.ReadCompanion(t.Context(), all[0], []age.Identity{id})
	if err != nil || len(got) != 2 || got[0].Path != files[0].Path || got[0].Mode != 0o600 ||
		!bytes.Equal(got[0].Data, files[0].Data) {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := f.ReadCompanion(t.Context(), all[0], []age.Identity{other}); !Is(err, Locked) {
		t.Errorf("another's key: %v", err)
	}
	if _, err := f.PutCompanion(t.Context(), f.t, []File{{"/etc/big", 0o600, make([]byte, 4<<20+1)}},
		[]age.Recipient{id.Recipient()}); !errors.Is(err, limits.CompanionFile.Err()) {
		t.Errorf("a file that nobody would read: %v", err)
	}
	raw[len(raw)/2] ^= 1
	if err := os.WriteFile(f.dir+"/"+c.Key, raw, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := f.ReadCompanion(t.Context(), all[0], []age.Identity{id}); !Is(err, Damaged) {
		t.Errorf("flipped: %v", err)
	}
	if a, err := f.Audit(t.Context(), f.t, nil); err != nil || !a.Sound() {
		t.Errorf("the timeline: %v %+v", err, a)
	}
}
