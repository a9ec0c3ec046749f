//go:build cases || sweep

package cases

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
	"github.com/etcd-selfhost/etcd-selfhost/test/rig"
)

// A node lives in a folder whose name means something to a shell, a pattern and a URL. Its archive has a URL as the
// first release stored it. A person pastes the recovery that is told.
func TestOddNames(t *testing.T) {
	t.Parallel()
	ctx, l := rig.Context(t, 3*time.Minute), rig.New(t, 1)
	n := l.Nodes[0]
	n.Dir = filepath.Join(l.Dir, "a  [1]'$(x)%#")
	l.Start()
	run := func(args ...string) rig.Ran { return l.Run(append(args, "--state-dir", n.StateDir())...) }
	if r := run("status"); !strings.Contains(r.Stdout, " --state-dir "+text.Word(n.StateDir())+"`") {
		t.Error(r)
	}
	if r := l.Run(l.PivotArgs(0)...); r.Code != 0 {
		t.Fatal(r)
	}

	folder := filepath.Join(l.Dir, "archive")
	rig.Must(t, os.Mkdir(folder, 0o700))
	if r := run("archive", "create", "--url", "file://"+folder); r.Code != 0 {
		t.Fatal(r)
	}
	d, release, err := n.Driver("the first release", driver.Config{})
	rig.Must(t, err)
	err = d.Store(ctx, "archive set", func(s *wire.Spec) { s.Backup = &wire.Backup{URL: "file://" + folder + "#b"} })
	release()
	rig.Must(t, err)
	_, err = l.Client(0).Put(ctx, "kept", "yes")
	rig.Must(t, err)
	l.Eventually(time.Minute, "a snapshot in the folder before the #", func() (bool, string) {
		r := run("archive", "status")
		return strings.Contains(r.Stdout, "last moment") && strings.Contains(r.Stdout, folder+"\n"), r.String()
	})

	file := filepath.Join(l.Dir, "backup(1) $(x).db")
	if r := run("snapshot", "save", file); r.Code != 0 {
		t.Fatal(r)
	}
	pasteTold(t, l, run("recover", "--from", "snapshot:"+file, "--despite-quorum"), "bootstrap recover --yes", "")
	if got, err := l.Client(0).Get(ctx, "kept"); err != nil || got.Count != 1 || l.Look(ctx).Epoch.Number != 2 {
		t.Fatalf("after the recovery: %v, %v", got, err)
	}

	bundle := filepath.Join(l.Dir, "support.tar.gz")
	r := run("support-bundle", "--out", bundle)
	all, err := exec.CommandContext(ctx, "tar", "xzOf", bundle).Output()
	if err != nil || !strings.Contains(string(all), `"serial"`) {
		t.Errorf("no certificate was found for the bundle: %v, %s", err, r)
	}
}
