package pki

import (
	"bytes"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// aNode has every certificate, made at now.
func aNode(t *testing.T, now time.Time) Params {
	t.Helper()
	p := Params{PKIDir: filepath.Join(t.TempDir(), "etcd"), Node: wire.NodeRef{Name: "cp-1", Address: "10.0.0.11"},
		Hostname:  "host-1",
		ExtraSANs: []string{"10.0.0.99"}, Now: func() time.Time { return now }}
	if _, _, err := EnsureNode(p); err != nil {
		t.Fatal(err)
	}
	return p
}

func leaf(t *testing.T, dir string, n Name) *x509.Certificate {
	t.Helper()
	p, err := readPair(CertFile(dir, n), KeyFile(dir, n))
	if err != nil {
		t.Fatal(err)
	}
	return p.certs[0]
}

// A year goes by: nothing is due for eight months, then everything is. A renewal leaves
// all but the dates, and needs nobody where the CA's key is, however late it comes.
func TestRenewInTimeAndLate(t *testing.T) {
	begin := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	p := aNode(t, begin)
	ask := func(map[string]wire.Renewal) (map[string]string, error) {
		return nil, errors.New("nobody is to be asked")
	}
	for _, c := range []struct {
		days int
		due  bool
	}{{0, false}, {240, false}, {246, true}, {400, true}} {
		due, next, err := Due(p.PKIDir, begin.AddDate(0, 0, c.days))
		if err != nil || (len(due) == len(leaves)) != c.due || !next.Equal(begin.Add(DefaultLeafLife/3*2)) {
			t.Errorf("day %d: due %v, next on %s, %v", c.days, due, next, err)
		}
	}
	for _, late := range []int{250, 900} {
		now, old, keys := begin.AddDate(0, 0, late), leaf(t, p.PKIDir, Peer), fileOf(t, KeyFile(p.PKIDir, Peer))
		names, err := Renew(p.PKIDir, Leaves(), now, ask)
		if err != nil || len(names) != len(leaves) {
			t.Fatalf("renewed %v, %v", names, err)
		}
		c := leaf(t, p.PKIDir, Peer)
		if !c.NotAfter.Equal(now.Add(DefaultLeafLife)) || c.SerialNumber.Cmp(old.SerialNumber) == 0 {
			t.Errorf("valid until %s, want a year from %s, under a serial number of its own", c.NotAfter, now)
		}
		if !slices.Equal(c.DNSNames, old.DNSNames) || len(c.IPAddresses) != len(old.IPAddresses) ||
			!slices.Equal(c.ExtKeyUsage, old.ExtKeyUsage) || c.Subject.String() != old.Subject.String() {
			t.Errorf("renewed %+v, was %+v", c, old)
		}
		if !bytes.Equal(keys, fileOf(t, KeyFile(p.PKIDir, Peer))) {
			t.Error("the key changed")
		}
		for _, s := range Inspect(p.PKIDir, p.Node, nil, now) {
			if s.Problem != "" {
				t.Errorf("%s: %s", s.Name, s.Problem)
			}
		}
	}
	// The CA ends in its tenth year, and so do they: no renewal helps, and none is tried.
	if _, err := Renew(p.PKIDir, Leaves(), begin.AddDate(0, 0, 3600), ask); err != nil {
		t.Fatal(err)
	}
	if due, _, err := Due(p.PKIDir, begin.AddDate(0, 0, 3640)); err != nil || len(due) > 0 {
		t.Errorf("due beyond the CA: %v, %v", due, err)
	}
}

func fileOf(t *testing.T, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// What another node's agent signs, and what it does not.
func TestSignRenewals(t *testing.T) {
	now := time.Now()
	signer, other := aNode(t, now), aNode(t, now)
	good, err := renewalRequests(signer.PKIDir, []Name{Peer, Driver})
	if err != nil {
		t.Fatal(err)
	}
	strange, err := renewalRequests(other.PKIDir, []Name{Peer})
	if err != nil {
		t.Fatal(err)
	}
	if out, err := SignRenewals(signer.PKIDir, good, false, now); err != nil || len(out) != 2 {
		t.Errorf("%d signed, %v", len(out), err)
	}
	for name, c := range map[string]struct {
		in   wire.Renewal
		at   time.Time
		says string
	}{
		"another CA's":   {strange["peer"], now, "another CA"},
		"another's key":  {wire.Renewal{Cert: good["peer"].Cert, CSR: good["driver"].CSR}, now, "another key"},
		"expired":        {good["peer"], now.AddDate(1, 0, 1), "expired on"},
		"no certificate": {wire.Renewal{Cert: "?", CSR: good["peer"].CSR}, now, "no certificate in it"},
		"the CA itself": {wire.Renewal{Cert: string(fileOf(t, CertFile(signer.PKIDir, CA))), CSR: good["peer"].CSR},
			now, "it is a CA"},
		"without a request": {wire.Renewal{Cert: good["peer"].Cert}, now, "CERTIFICATE REQUEST"},
	} {
		_, err := SignRenewals(signer.PKIDir, map[string]wire.Renewal{"peer": c.in}, false, c.at)
		if !errors.Is(err, ErrNotRenewed) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v, want %q", name, err, c.says)
		}
	}
}

// Without the CA's key somebody is asked; what comes back is held against what is there.
func TestRenewAsks(t *testing.T) {
	now := time.Now()
	p, other := aNode(t, now), aNode(t, now)
	key, err := os.ReadFile(KeyFile(p.PKIDir, CA))
	if err != nil {
		t.Fatal(err)
	}
	elsewhere := filepath.Join(t.TempDir(), "etcd")
	for _, err := range []error{os.MkdirAll(elsewhere, 0o700), os.WriteFile(KeyFile(elsewhere, CA), key, 0o600),
		os.WriteFile(CertFile(elsewhere, CA), fileOf(t, CertFile(p.PKIDir, CA)),
			0o600), os.Remove(KeyFile(p.PKIDir, CA))} {
		if err != nil {
			t.Fatal(err)
		}
	}
	later := now.AddDate(0, 9, 0)
	before := fileOf(t, CertFile(p.PKIDir, Agent))
	for name, c := range map[string]struct {
		answer func(map[string]wire.Renewal) (map[string]string, error)
		says   string
	}{
		"nobody": {func(map[string]wire.Renewal) (map[string]string, error) { return nil, errors.New("all silent") },
			"all silent"},
		"half a file": {func(map[string]wire.Renewal) (map[string]string, error) {
			return map[string]string{"agent": "-----BEGIN"}, nil
		}, "half-written"},
		"a stranger's": {func(map[string]wire.Renewal) (map[string]string, error) {
			return map[string]string{"agent": string(fileOf(t, CertFile(other.PKIDir, Agent)))}, nil
		}, "does not match"},
		"the old one": {func(map[string]wire.Renewal) (map[string]string, error) {
			return map[string]string{"agent": string(before)}, nil
		}, "not later than"},
	} {
		if _, err := Renew(p.PKIDir, []Name{Agent}, later, c.answer); err == nil ||
			!strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v, want %q", name, err, c.says)
		}
		if !bytes.Equal(before, fileOf(t, CertFile(p.PKIDir, Agent))) {
			t.Fatalf("%s: the certificate changed", name)
		}
	}
	names, err := Renew(p.PKIDir, []Name{Agent}, later, func(in map[string]wire.Renewal) (map[string]string, error) {
		return SignRenewals(elsewhere, in, false, later)
	})
	if err != nil || !slices.Equal(names, []string{"agent"}) {
		t.Errorf("%v, %v", names, err)
	}
}

// A bundle takes the place of everything, keys too; one of another node does not.
func TestTakeBundle(t *testing.T) {
	now := time.Now()
	p := aNode(t, now)
	for name, ok := range map[string]bool{"cp-1": true, "cp-2": false} {
		b, err := NewBundle(BundleParams{Params: Params{PKIDir: p.PKIDir,
			Node: wire.NodeRef{Name: name, Address: "10.0.0.11"}}, Identity: wire.Identity{V: wire.V}})
		if err != nil {
			t.Fatal(err)
		}
		before := fileOf(t, KeyFile(p.PKIDir, Driver))
		files, err := TakeBundle(p, b)
		if (err == nil) != ok || ok != (len(files) == len(leaves)) ||
			ok == bytes.Equal(before, fileOf(t, KeyFile(p.PKIDir, Driver))) {
			t.Errorf("%s: replaced %v, %v", name, files, err)
		}
		if err := Loadable(p.PKIDir, Leaves()...); err != nil {
			t.Error(err)
		}
	}
}

// kubeadm and companies make RSA keys.
func TestRenewKeepsAnRSAKey(t *testing.T) {
	p := params(t, "cp-1", "127.91.7.11")
	mkdir(t, p.PKIDir)
	key, err := newKeyOf("rsa-2048")
	if err == nil {
		err = os.WriteFile(KeyFile(p.PKIDir, Server), []byte(key), modeKey)
	}
	if err != nil {
		t.Fatal(err)
	}
	ensure(t, p)
	if got, err := Renew(p.PKIDir, Leaves(), t0.Add(time.Hour), nil); err != nil || len(got) != len(leaves) {
		t.Errorf("renewed %q: %v", got, err)
	}
}

func TestTwoRenewalsMeet(t *testing.T) {
	p := Params{PKIDir: t.TempDir() + "/etcd", Node: wire.NodeRef{Name: "cp-1", Address: "127.0.0.11"}}
	if _, _, err := EnsureNode(p); err != nil {
		t.Fatal(err)
	}
	unlock, err := lockDirs(p.PKIDir)
	if err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(100*time.Millisecond, unlock)
	later := time.Now().Add(time.Hour)
	for _, now := range []time.Time{later, later, later.Add(-time.Second)} {
		if names, err := Renew(p.PKIDir, Leaves(), now, nil); err != nil || len(names) != len(Leaves()) {
			t.Fatalf("renewed %v: %v", names, err)
		}
	}
	if _, err := Renew(p.PKIDir, Leaves(), time.Now(), nil); err == nil {
		t.Error("a clock that is an hour behind has shortened the certificates")
	}
}
