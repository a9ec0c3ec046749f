package backup

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// What a bare node needs is found, leaves of the old machine are not among it, and
// nothing that lies on the new one is replaced.
func TestCompanionFiles(t *testing.T) {
	root := t.TempDir()
	put := func(path, text string) string {
		t.Helper()
		path = filepath.Join(root, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	id := wire.Identity{Node: wire.NodeRef{Name: "cp-1"}, PKIDir: filepath.Join(root, "pki/etcd"),
		StateDir: filepath.Join(root, "state")}
	sa, ca := put("pki/sa.key", "sa"), put("pki/etcd/ca.key", "ca")
	put("pki/etcd/server.key", "leaf")
	put("state/spec.json", "{}")
	enc, more := put("enc/conf.yaml", "keys"), put("tokens.csv", "tokens")
	manifest := put("manifests/kube-apiserver.yaml", "    - --secure-port=6443\n    - --encryption-provider-config="+
		enc+"\n")
	files, err := CompanionFiles(id, filepath.Join(root, "manifests"), []string{more})
	if err != nil {
		t.Fatal(err)
	}
	var have []string
	for _, f := range files {
		have = append(have, f.Path)
	}
	want := []string{ca, sa, manifest, more, enc, "/companion/spec.json", "/companion/versions.json"}
	if strings.Join(have, " ") != strings.Join(want, " ") {
		t.Errorf("%q\nwant %q", have, want)
	}
	into := t.TempDir()
	written, err := PlaceCompanion(files, into)
	if err != nil || len(written) != len(files) {
		t.Fatalf("%v, %v", written, err)
	}
	if written, err = PlaceCompanion(files, into); err != nil || len(written) != 0 {
		t.Errorf("again: %v, %v", written, err)
	}
	other := filepath.Join(into, sa)
	if err := os.WriteFile(other, []byte("another cluster's"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(into, ca)); err != nil {
		t.Fatal(err)
	}
	if written, err = PlaceCompanion(files, into); err == nil || !strings.Contains(err.Error(), other) ||
		len(written) != 0 {
		t.Errorf("over another file: %v, %v", written, err)
	}
	if err := os.Remove(enc); err != nil {
		t.Fatal(err)
	}
	files, err = CompanionFiles(id, filepath.Join(root, "manifests"), nil)
	if err == nil || !strings.Contains(err.Error(), enc) {
		t.Errorf("the encryption configuration is away: %v", err)
	}
	if about := string(files[len(files)-1].Data); len(files) != 5 || files[0].Path != ca ||
		!strings.Contains(about, `"missing"`) || !strings.Contains(about, enc) {
		t.Errorf("what there is goes all the same, and says what is missing: %d files, %s", len(files), about)
	}
}

// Each form in which kubelet takes the apiserver's manifest: the keys that it names are found.
func TestCompanionEncryption(t *testing.T) {
	root := t.TempDir()
	enc := filepath.Join(root, "enc/keys.conf")
	id := wire.Identity{Node: wire.NodeRef{Name: "cp-1", Address: "127.0.0.1"}, PKIDir: filepath.Join(root, "pki/etcd"),
		StateDir: filepath.Join(root, "state")}
	for dir, file := range map[string]string{"enc": "keys.conf", "state": "spec.json", "pki/etcd": "ca.key"} {
		if err := errors.Join(os.MkdirAll(filepath.Join(root, dir), 0o700), os.WriteFile(filepath.Join(root, dir, file),
			[]byte("{}"), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	pod := func(container string) string {
		return "apiVersion: v1\nkind: Pod\nmetadata: {name: kube-apiserver}\nspec:\n  containers:\n  - name: " +
			"kube-apiserver\n" + container
	}
	for name, c := range map[string]struct{ file, text, note string }{
		"one word": {"kube-apiserver.yaml",
			pod("    command: [kube-apiserver]\n    args:\n    - --encryption-provider-config=" + enc + "\n"), ""},
		"two words": {"kube-apiserver.yaml",
			pod("    command:\n    - kube-apiserver\n    - --encryption-provider-config\n    - " + enc + "\n"), ""},
		"flow style": {"kube-apiserver.yml", pod("    command: [kube-apiserver, --encryption-provider-config, " +
			enc + "]\n"), ""},
		"JSON": {"apiserver.json",
			`{"apiVersion":"v1","kind":"Pod","spec":{"containers":[{"name":"a","command":["kube-apiserver","--encryption-provider-config=` + enc + `"]}]}}`, ""},
		"any name": {"api", pod("    command: [kube-apiserver, --encryption_provider_config=" + enc + "]\n"),
			""},
		"by a shell": {"a.manifest",
			pod("    command: [sh, -c, 'exec kube-apiserver --secure-port=6443 --encryption-provider-config=\"" + enc +
				"\"']\n"), ""},
		"by a variable": {"a.yaml",
			pod("    command: [kube-apiserver, --encryption-provider-config=$(ENC)]\n    env: [{name: ENC, value: " +
				enc + "}]\n"), ""},
		"mounted elsewhere": {"a.yaml",
			pod("    command: [kube-apiserver, --encryption-provider-config=/etc/enc/keys.conf]\n    volumeMounts: " +
				"[{name: e, mountPath: /etc/enc}, {name: r, mountPath: /etc}]\n  volumes: [{name: e, hostPath: {path: " + filepath.Dir(enc) + "}}, {name: r, hostPath: {path: /elsewhere}}]\n"), ""},
		"none": {"a.yaml", pod("    command: [kube-apiserver]\n"),
			"a.yaml names no encryption configuration"},
		"hidden": {".a.yaml", pod("    command: [kube-apiserver, --encryption-provider-config=" + enc +
			"]\n"), "no kube-apiserver's manifest"},
	} {
		dir := filepath.Join(t.TempDir(), "manifests")
		if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, c.file), []byte(c.text),
			0o600)); err != nil {
			t.Fatal(err)
		}
		got, err := FindCompanion(id, dir, nil)
		has := slices.ContainsFunc(got.Files, func(f archive.File) bool { return f.Path == enc })
		if err != nil || has != (c.note == "") || !strings.Contains(strings.Join(got.Notes, " "), c.note) {
			t.Errorf("%s: the keys are saved: %v, %q, %v", name, has, got.Notes, err)
		}
	}
}

// On a new machine kubeadm finds the places empty that it fills itself, and what it needs in place.
func TestPlaceForKubeadm(t *testing.T) {
	pki := t.TempDir() // stands for /etc/kubernetes/pki: its paths are absolute, as a companion's are
	aside := filepath.Join(t.TempDir(), "aside")
	pod := []byte("apiVersion: v1\nkind: Pod\nmetadata: {name: kube-apiserver}\n")
	vip := []byte("apiVersion: v1\nkind: Pod\nmetadata: {name: kube-vip}\n")
	files := []archive.File{{Path: pki + "/ca.key", Mode: 0o755, Data: []byte("ca")}, {Path: pki + "/apiserver.crt",
		Mode: 0o644, Data: []byte("of cp-1")},
		{Path: pki + "/kube-apiserver.yaml", Mode: 0o600, Data: pod}, {Path: pki + "/vip.yaml", Mode: 0o600, Data: vip},
		{Path: companionOwn + "spec.json", Mode: 0o600, Data: []byte("{}")}}
	for i, want := range [][]string{{pki + "/ca.key", aside + pki + "/apiserver.crt",
		aside + pki + "/kube-apiserver.yaml", pki + "/vip.yaml", aside + "/spec.json"}, nil} {
		plan, err := Places{Root: "/", Aside: aside, PKIDir: pki + "/etcd", ManifestDir: pki}.Plan(files)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := plan.Write(); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("time %d: %+v, %v\nwant %+v", i+1, got, err, want)
		}
	}
	if st, err := os.Stat(pki + "/ca.key"); err != nil || st.Mode().Perm() != 0o644 {
		t.Errorf("a key is a program: %v, %v", st.Mode(), err)
	}
}
