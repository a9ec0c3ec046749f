package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	agekeys "filippo.io/age"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/test/capped"
)

// savedFiles is a node under dir that has saved its files, and a disk to restore them to.
type savedFiles struct {
	*testing.T
	dir, disk, hash string
	store           *archive.Store
	line            archive.Timeline
	to              agekeys.Recipient
}

func (s *savedFiles) must(errs ...error) {
	s.Helper()
	if err := errors.Join(errs...); err != nil {
		s.Fatal(err)
	}
}

func (s *savedFiles) run(want int, args []string, words ...string) string {
	s.Helper()
	code, out, errs := cli(s.T, args...)
	for _, w := range append(words, "") {
		if code != want || !strings.Contains(out+errs, w) {
			s.Fatalf("%v: exit code %d, expected %d and %q:\n%s%s", args, code, want, w, out, errs)
		}
	}
	return out + errs
}

func saveFiles(t *testing.T) *savedFiles {
	s := &savedFiles{T: t, dir: t.TempDir(), disk: t.TempDir()}
	key, err := agekeys.GenerateX25519Identity()
	s.must(err)
	s.to = key.Recipient()
	s.run(exitDone, nodeArgs(s.dir, "--no-install"))
	var state struct{ Epoch wire.Epoch }
	s.must(durable.ReadJSON(s.dir+"/state/"+wire.FileEpoch, wire.V, &state))
	s.line = archive.Timeline{Epoch: state.Epoch.Number, ClusterID: state.Epoch.ClusterID.String()}
	s.store, err = archive.Create(t.Context(), "file://"+t.TempDir())
	s.must(err)
	s.must(s.store.Claim(t.Context(), s.line), os.Mkdir(s.disk+"/used", 0o700),
		os.WriteFile(s.dir+"/key", []byte(key.String()), 0o600),
		os.WriteFile(s.dir+"/pub", []byte(key.Recipient().String()), 0o600),
		os.WriteFile(s.dir+"/script", nil, 0o600), os.Chmod(s.dir+"/script", 0o777),
		os.Chmod(s.dir+"/pki/etcd/ca.key", 0o644))
	s.hash = toldFlag("--key-hash", s.run(exitDone, []string{"archive", "companion", "save", "--url", s.store.URL(),
		"--state-dir", s.dir + "/state", "--manifest-dir", s.dir + "/pods", "--age-recipients", s.dir + "/pub",
		"--file", s.dir + "/script"}))
	return s
}

// toldFlag finds a flag with a path or a hash in what a command said.
func toldFlag(flag, said string) string {
	return strings.Replace(regexp.MustCompile(flag+` \w*[/:]\S+`).FindString(said), " ", "=", 1)
}

func (s *savedFiles) restore(more ...string) []string {
	return append([]string{"archive", "companion", "restore", "--url", s.store.URL(), "--age-key", s.dir + "/key",
		"--state-dir", s.dir + "/none", "--pki-dir", s.dir + "/pki/etcd", "--into", s.disk}, more...)
}

func (s *savedFiles) nothingWritten() {
	s.Helper()
	if all, err := os.ReadDir(s.disk); err != nil || len(all) != 1 {
		s.Fatalf("the disk has %v, %v", all, err)
	}
}

func TestCompanionPlaces(t *testing.T) {
	capped.Run(t, 96, func(t *testing.T) {
		s := saveFiles(t)
		s.run(exitDone, s.restore("--dry-run"), "by node cp-1 (127.201.0.11)", "cluster "+s.line.ClusterID,
			"not checked", "NOT ALLOWED 0644       0 "+s.disk+s.dir+"/script", "new         0600", "write nothing")
		said := s.run(exitRefused, s.restore(), "PlaceNotAllowed")
		s.nothingWritten()
		s.run(exitDone, s.restore("--into", s.dir+"/look"), "takes --allow:\n  "+s.dir+"/look"+s.dir+"/script\n")
		s.run(exitDone, s.restore(toldFlag("--allow", said)))
		for file, want := range map[string]fs.FileMode{"/script": 0o644, "/pki/etcd/ca.key": 0o600} {
			st, err := os.Stat(s.disk + s.dir + file)
			if s.must(err); st.Mode() != want {
				t.Errorf("%s has mode %s", file, st.Mode())
			}
		}
		s.run(exitDone, s.restore(), "\n0 files written")
	})
}

// The forger has all that is public: the age recipient and the CA's certificate.
func TestForgedCompanionIsFound(t *testing.T) {
	capped.Run(t, 96, func(t *testing.T) {
		s, other := saveFiles(t), saveFiles(t)
		dir := s.dir + "/pki/etcd"
		cert, certErr := os.ReadFile(dir + "/ca.crt")
		key, keyErr := os.ReadFile(other.dir + "/pki/etcd/ca.key")
		c, err := s.store.PutCompanion(t.Context(), s.line, []archive.File{{Path: dir + "/ca.crt", Data: cert},
			{Path: dir + "/ca.key", Data: key}, {Path: "/etc/kubernetes/manifests/a\nb"}}, []agekeys.Recipient{s.to})
		object := filepath.Join(strings.TrimPrefix(s.store.URL(), "file://"), c.Key)
		s.must(certErr, keyErr, err,
			os.Rename(object, filepath.Dir(object)+"/0000000001-9000000000000-0123456789abcdef.companion"))

		s.run(exitDone, s.restore("--dry-run"), "in the future", `/a\nb (a static pod`)
		s.run(exitUsage, s.restore("--key-hash="), "no hash")
		said := s.run(exitRefused, s.restore(s.hash), "KeyNotInCompanion")
		s.nothingWritten()
		s.run(exitDone, s.restore(s.hash, toldFlag("--object", said), "--allow", s.dir), "had the private key")
		if pins, err := pki.CAPins(s.disk + dir); err != nil || "--key-hash="+pins[0] != s.hash {
			t.Errorf("a join names the restored CA by %v, and save told %s: %v", pins, s.hash, err)
		}
	})
}
