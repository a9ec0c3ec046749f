package backup

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
)

// KubernetesDir is where kubeadm keeps a node's files.
const KubernetesDir = "/etc/kubernetes"

// Places says where a companion's files may land. Nothing in it may come from the companion: who
// may write to the archive can make one.
type Places struct {
	// Root is the folder that stands for "/".
	Root string
	// Aside takes, if Root is "/", what kubeadm makes for each node itself: else it refuses to
	// begin, or takes the old node's certificates for its own. Spec and versions go there too.
	Aside string
	// PKIDir and ManifestDir are this node's.
	PKIDir, ManifestDir string
	// Allowed are further files and folders, which a person has named.
	Allowed []string
}

// has says whether a file's path is one of a companion's own places, or was allowed.
func (p Places) has(f archive.File) bool {
	in := func(dir string) bool { return within(f.Path, dir) }
	switch dir := filepath.Dir(f.Path); {
	case in(companionOwn), in(KubernetesDir + "/pki"), in(p.PKIDir), p.forKubelet(f),
		slices.ContainsFunc(p.Allowed, in):
		return true
	case dir == filepath.Dir(filepath.Clean(p.PKIDir)) && // not all of it: it may be /etc
		slices.Contains([]string{".crt", ".key", ".pub"}, filepath.Ext(f.Path)):
		return true
	}
	// That a manifest names the path proves nothing, since the manifest came with it.
	return in(KubernetesDir) && objectOf(f.Data).Kind == "EncryptionConfiguration"
}

func (p Places) forKubelet(f archive.File) bool {
	return filepath.Dir(f.Path) == filepath.Clean(p.ManifestDir)
}

// within says whether a clean, absolute path is dir or lies below it.
func within(path, dir string) bool {
	return strings.HasPrefix(path+"/", strings.TrimSuffix(filepath.Clean(dir), "/")+"/")
}

// toLookAt says whether Root is a folder that nothing on this machine acts on: it is new, or has
// nothing but files of this companion. Any path may be written below such a one.
func (p Places) toLookAt(files []archive.File) bool {
	if p.Root == "/" {
		return false
	}
	only := true
	_ = filepath.WalkDir(p.Root+"/", func(path string, _ fs.DirEntry, err error) error {
		rest := strings.TrimPrefix(path, p.Root)
		if err != nil {
			only = errors.Is(err, fs.ErrNotExist)
		} else {
			only = slices.ContainsFunc(files, func(f archive.File) bool { return within(f.Path, rest) })
		}
		if !only {
			return fs.SkipAll
		}
		return nil
	})
	return only
}

// What kubeadm writes on each control-plane node (kubeadm v1.37: preflight/checks.go refuses
// where a manifest is there; phases/certs takes a certificate that is there, whatever node's
// addresses it has, and waits in vain for an apiserver that it could trust).
var (
	kubeadmPods  = []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "etcd"}
	kubeadmCerts = []string{"apiserver", "apiserver-kubelet-client", "front-proxy-client"}
)

func madeAnew(f archive.File) bool {
	base := filepath.Base(f.Path)
	if ext := filepath.Ext(base); ext == ".crt" || ext == ".key" {
		return slices.Contains(kubeadmCerts, strings.TrimSuffix(base, ext))
	}
	p := podOf(f.Data)
	return p != nil && slices.Contains(kubeadmPods, p.Metadata.Name)
}
