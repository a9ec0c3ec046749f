package backup

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/test/capped"
)

// usedDisk is a root that is not empty, with a pipe and links in the way.
func usedDisk(t testing.TB) Places {
	p := Places{Root: t.TempDir(), PKIDir: "/etc/etcd", ManifestDir: "/etc/kubernetes/manifests",
		Allowed: []string{"/opt/mine"}}
	dir := p.Root + p.PKIDir
	if err := errors.Join(os.MkdirAll(dir, 0o700), syscall.Mkfifo(dir+"/pipe", 0o600),
		os.Symlink(t.TempDir(), dir+"/out"), os.Symlink("nothing", dir+"/dangling")); err != nil {
		t.Fatal(err)
	}
	return p
}

func TestWhereFilesMayLand(t *testing.T) {
	capped.Run(t, 64, func(t *testing.T) {
		const keys = "kind: EncryptionConfiguration\n"
		aliases := keys + "a: &a " + strings.Repeat("x", 200<<10) + "\nb: [" + strings.Repeat("*a,", 5000) + "]"
		p := usedDisk(t)
		for _, c := range []struct {
			path, data string
			want       Fate
		}{
			{"/etc/kubernetes/pki/sa.key", "", FateNew},
			{"/etc/etcd/ca.crt", "", FateNew},
			{"/etc/sa.pub", "", FateNew},
			{"/etc/kubernetes/manifests/vip.yaml", "", FateNew},
			{"/etc/kubernetes/enc/enc.yaml", keys, FateNew},
			{"/opt/mine/unit", "", FateNew},
			{"/opt/mine2", "", FateNotAllowed},
			{"/etc/crontab", "", FateNotAllowed},
			{"/etc/cron.d/x.key", "", FateNotAllowed},
			{"/etc/profile.d/x.sh", keys, FateNotAllowed},
			{"/etc/kubernetes/admin.conf", "kind: Config", FateNotAllowed},
			{"/etc/kubernetes/aliases.yaml", aliases, FateNotAllowed},
			{"/etc/etcd/pipe", "", FateBlocked},
			{"/etc/etcd/pipe/below", "", FateBlocked},
			{"/etc/etcd/out/ca.key", "", FateBlocked},
			{"/etc/etcd/dangling", "", FateBlocked},
		} {
			plan, err := p.Plan([]archive.File{{Path: c.path, Data: []byte(c.data)}})
			if err != nil {
				t.Fatal(err)
			}
			if written, err := plan.Write(); plan[0].Fate != c.want || (len(written) == 1) != (c.want == FateNew) {
				t.Errorf("%s: %s, expected %s; wrote %v, %v", c.path, plan[0].Fate, c.want, written, err)
			}
		}
		for _, paths := range []string{"a", "/", "/etc/etcd/../x", "/a /a", "/a /a.b /a/b"} {
			if _, err := p.Plan(filesAt(paths)); err == nil {
				t.Errorf("%s: no error", paths)
			}
		}
	})
}

func filesAt(paths string) (files []archive.File) {
	for path := range strings.SplitSeq(paths, " ") {
		files = append(files, archive.File{Path: path, Mode: 0o7777})
	}
	return files
}

func FuzzPlaces(f *testing.F) {
	p := usedDisk(f)
	p.PKIDir, p.Allowed = "/etc/kubernetes/pki/etcd", nil
	capped.Fuzz(f, 256, func(t *testing.T, paths []byte) {
		plan, err := p.Plan(filesAt(string(paths)))
		if err != nil || plan.Check() != nil {
			return
		}
		for _, l := range plan {
			if l.Mode != 0o644 || !strings.HasPrefix(l.To, p.Root+"/etc/kubernetes/") &&
				!strings.HasPrefix(l.To+"/", p.Root+"/companion/") {
				t.Errorf("%q would be written with mode %o", l.To, l.Mode)
			}
		}
	}, "/etc/kubernetes/pki/ca.key /companion/spec.json", "/etc/kubernetes/pki/../../x", "/etc/cron.d/x")
}

func FuzzManifest(f *testing.F) {
	capped.Fuzz(f, 256, func(_ *testing.T, data []byte) {
		m := staticPod{data: data, pod: podOf(data)}
		m.apiserver()
		_, _ = m.encryption()
	}, "a: &a [*a]", `{kind: Pod, spec: {volumes: [{name: &v v, hostPath: {path: /h}}], containers: [{
command: [kube-apiserver, "--encryption-provider-config=$(D)/e"], env: [{name: D, value: /d}],
volumeMounts: [{name: *v, mountPath: /d}]}]}}`)
}
