package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/version"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// companionOwn is where a companion has what no node has a place for: the spec that was
// in force, and the versions that ran.
const (
	companionOwn      = "/companion/"
	companionVersions = companionOwn + "versions.json"
)

// Companion is what a bare node needs beside the data.
type Companion struct {
	Files []archive.File
	// Notes say what a person has to know of it: where no encryption configuration was found.
	Notes []string
}

// CompanionFiles is FindCompanion without its notes.
func CompanionFiles(id wire.Identity, manifests string, more []string) ([]archive.File, error) {
	c, err := FindCompanion(id, manifests, more)
	return c.Files, err
}

// FindCompanion reads what a bare node needs beside the data: the authorities and keys
// below kubeadm's PKI directory, the manifests, the encryption configuration that an
// apiserver names, the spec, the versions, and more. Leaves that `init` makes for each node
// anew are left out. The error names every file that cannot be read; the others are
// returned beside it.
func FindCompanion(id wire.Identity, manifests string, more []string) (c Companion, err error) {
	var missing []error
	have := func(path string) bool {
		return slices.ContainsFunc(c.Files, func(o archive.File) bool { return o.Path == path })
	}
	add := func(what, path string) {
		f, err := companionFile(path)
		if err != nil {
			missing = append(missing, fmt.Errorf("%s: %w", what, err))
		} else if !have(path) {
			c.Files = append(c.Files, f)
		}
	}
	leaves := map[string]bool{}
	for _, l := range pki.Leaves() {
		leaves[pki.CertFile(id.PKIDir, l)], leaves[pki.KeyFile(id.PKIDir, l)] = true, true
	}
	_ = filepath.WalkDir(filepath.Dir(id.PKIDir), func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			missing = append(missing, fmt.Errorf("the PKI: %w", err))
		} else if !d.IsDir() && !leaves[path] {
			add("the PKI", path)
		}
		return nil
	})
	pods, errs := readManifests(manifests)
	missing = append(missing, errs...)
	for _, m := range pods {
		add("a manifest", m.path)
	}
	for _, path := range more {
		add("named besides", path)
	}
	found, note, errs := encryptionConfigs(id, manifests, pods, c.Files)
	missing = append(missing, errs...)
	for _, e := range found {
		add("the encryption configuration that "+e.by+" names", e.path)
	}
	if note != "" {
		c.Notes = append(c.Notes, note)
	}
	add("the spec", id.State(wire.FileSpec))
	if i := len(c.Files) - 1; i >= 0 && c.Files[i].Path == id.State(wire.FileSpec) {
		c.Files[i].Path = companionOwn + wire.FileSpec
	}
	about := map[string]string{"v": "1", "bootstrap": version.Version, "etcd": version.Etcd, "node": id.Node.Name,
		"address": id.Node.Address}
	if err = errors.Join(missing...); err != nil {
		about["missing"] = err.Error()
	}
	versions, merr := json.Marshal(about)
	c.Files = append(c.Files, archive.File{Path: companionVersions, Mode: 0o600, Data: versions})
	return c, errors.Join(err, merr)
}

func companionFile(path string) (archive.File, error) {
	st, err := os.Stat(path) // a link's target: what it names is what is needed
	if err != nil {
		return archive.File{}, err
	}
	if !st.Mode().IsRegular() {
		return archive.File{}, fmt.Errorf("%s is no regular file: its mode is %s", path, st.Mode())
	}
	data, err := limits.CompanionFile.ReadFile(path)
	return archive.File{Path: path, Mode: int64(st.Mode().Perm()), Data: data}, err
}
