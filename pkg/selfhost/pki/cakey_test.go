package pki

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// keyless is a node whose CA's key was taken away.
func keyless(t *testing.T) (id wire.Identity, key string) {
	t.Helper()
	id = wire.Identity{Node: wire.NodeRef{Name: "cp-1", Address: "127.0.0.11"}, StateDir: t.TempDir(),
		PKIDir: t.TempDir() + "/etcd"}
	if _, _, err := EnsureNode(Params{PKIDir: id.PKIDir, Node: id.Node}); err != nil {
		t.Fatal(err)
	}
	key = string(fileOf(t, KeyFile(id.PKIDir, CA)))
	if err := os.Remove(KeyFile(id.PKIDir, CA)); err != nil {
		t.Fatal(err)
	}
	return id, key
}

func TestTakeCAKey(t *testing.T) {
	id, key := keyless(t)
	_, others := keyless(t)
	if err := os.WriteFile(declinedFile(id.PKIDir), nil, modeCert); err != nil {
		t.Fatal(err)
	}
	for says, in := range map[string]wire.CAKeyRequest{"no private key": {Named: true},
		"belongs to no CA": {Key: others, Named: true}, "withheld": {Key: key}} {
		if err := TakeCAKey(id, in); err == nil || !strings.Contains(err.Error(), says) ||
			KeyState(id) != wire.CAKeyDeclined {
			t.Errorf("want %q: %v, state %q", says, err, KeyState(id))
		}
	}
	for range 2 {
		if err := TakeCAKey(id, wire.CAKeyRequest{Key: key, Named: true}); err != nil {
			t.Fatal(err)
		}
	}
	made, _ := Made(id.StateDir)
	if st, err := os.Stat(KeyFile(id.PKIDir, CA)); err != nil || st.Mode() != modeKey || len(made) != 1 ||
		KeyState(id) != wire.CAKeyHeld {
		t.Errorf("%v, %v, made %v, state %q", st, err, made, KeyState(id))
	}
}

func TestNewCAIsMadeOnce(t *testing.T) {
	id, oldKey := keyless(t)
	old := string(fileOf(t, CertFile(id.PKIDir, CA)))
	for range 2 {
		cert, err := NewCA(id, time.Now())
		if err == nil {
			err = Trust(id.PKIDir, cert)
		}
		if err != nil || string(fileOf(t, CertFile(id.PKIDir, CA))) != cert || !strings.HasSuffix(cert, old) ||
			strings.Count(cert, "BEGIN") != 2 || KeyState(id) != wire.CAKeyNew {
			t.Fatalf("%v, state %q", err, KeyState(id))
		}
	}
	if TakeCAKey(id, wire.CAKeyRequest{Key: oldKey}) == nil {
		t.Error("the old key has replaced the new one")
	}
	if Trust(id.PKIDir, string(fileOf(t, CertFile(id.PKIDir, Agent)))) == nil {
		t.Error("a certificate that is no CA is trusted")
	}
	if _, err := Renew(id.PKIDir, Leaves(), time.Now(), nil); err != nil || KeyState(id) != wire.CAKeyHeld {
		t.Errorf("%v, state %q", err, KeyState(id))
	}
}

func TestUnreadKeyIsNotAbsent(t *testing.T) {
	id, _ := keyless(t)
	if s := KeyState(id); s != wire.CAKeyAbsent {
		t.Errorf("state %q", s)
	}
	if err := os.Mkdir(KeyFile(id.PKIDir, CA), modeDir); err != nil || KeyState(id) != "" {
		t.Errorf("%v, state %q", err, KeyState(id))
	}
}
