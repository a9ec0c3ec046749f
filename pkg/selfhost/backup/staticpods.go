package backup

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// staticPod is one of kubelet's manifests: it takes every regular file whose name does not
// begin with a dot (kubelet v1.37, pkg/kubelet/config/file.go).
type staticPod struct {
	path string
	data []byte
	// pod is nil where the file holds none.
	pod *pod
}

// pod is as much of a Pod as is needed here, by the names of Kubernetes' API. Its types stay
// out of what runs on a node without any.
type pod struct {
	Kind     string `json:"kind"`
	Metadata struct {
		Name string `json:"name"`
	} `json:"metadata"`
	Spec struct {
		Containers []container `json:"containers"`
		Volumes    []volume    `json:"volumes"`
	} `json:"spec"`
}

type container struct {
	Name         string   `json:"name"`
	Command      []string `json:"command"`
	Args         []string `json:"args"`
	Env          []env    `json:"env"`
	VolumeMounts []mount  `json:"volumeMounts"`
}

type env struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

type mount struct {
	Name      string `json:"name"`
	MountPath string `json:"mountPath"`
	SubPath   string `json:"subPath"`
}

type volume struct {
	Name     string `json:"name"`
	HostPath *struct {
		Path string `json:"path"`
	} `json:"hostPath"`
}

// readManifests reads kubelet's directory. What is neither a pod nor named like a manifest
// is none. Errors name each file that cannot be read.
func readManifests(dir string) (out []staticPod, errs []error) {
	found, err := filepath.Glob(filepath.Join(text.Literal(dir), "[^.]*"))
	if err != nil {
		return nil, []error{err}
	}
	for _, path := range found {
		st, err := os.Stat(path)
		if err == nil && !st.Mode().IsRegular() {
			continue
		}
		ext := strings.ToLower(filepath.Ext(path))
		named := ext == ".yaml" || ext == ".yml" || ext == ".json" || ext == ".manifest"
		if err == nil && st.Size() > limits.CompanionFile.Most && !named {
			continue
		}
		f, err := companionFile(path)
		if err != nil {
			errs = append(errs, fmt.Errorf("a manifest: %w", err))
			continue
		}
		m := staticPod{path: path, data: f.Data, pod: podOf(f.Data)}
		if m.pod != nil && m.pod.Metadata.Name == LookPod {
			continue
		}
		if named || m.pod != nil {
			out = append(out, m)
		}
	}
	return out, errs
}

// podOf is the pod that a manifest describes, in YAML of any style or JSON.
func podOf(data []byte) *pod {
	if p := objectOf(data); p.Kind == "Pod" {
		return &p
	}
	return nil
}

// objectOf reads any object of Kubernetes as far as it is like a pod. It is empty for other files.
func objectOf(data []byte) (p pod) {
	if limits.ManifestSize.CheckYAML(data) != nil || yaml.Unmarshal(data, &p) != nil {
		return pod{}
	}
	return p
}

const encryptionFlag = "--encryption-provider-config"

// encryptionText finds the flag in a manifest that is no pod for us: somebody's template.
var encryptionText = regexp.MustCompile(encryptionFlag + `[= ]+"?([^\s"',\]]+)`)

// apiserver says whether one of the pod's containers is kube-apiserver.
func (m *staticPod) apiserver() bool {
	if m.pod == nil {
		return false
	}
	for _, c := range m.pod.Spec.Containers {
		for _, w := range append([]string{c.Name}, words(c)...) {
			if filepath.Base(w) == "kube-apiserver" {
				return true
			}
		}
	}
	return false
}

// encryption is the file with the encryption configuration, on this host; "" where the
// manifest names none.
func (m *staticPod) encryption() (string, error) {
	if m.pod == nil {
		if found := encryptionText.FindSubmatch(m.data); found != nil {
			return string(found[1]), nil
		}
		return "", nil
	}
	for _, c := range m.pod.Spec.Containers {
		if path := flagValue(words(c), encryptionFlag); path != "" {
			return onHost(m.pod, c, path)
		}
	}
	return "", nil
}

// words are a container's command line, each word as the process gets it. What a shell is
// given to run is taken apart at its blanks.
func words(c container) (out []string) {
	var values []string
	for _, e := range c.Env {
		values = append(values, "$("+e.Name+")", e.Value)
	}
	expand := strings.NewReplacer(values...)
	for _, w := range append(append([]string{}, c.Command...), c.Args...) {
		w = expand.Replace(w)
		if strings.ContainsAny(w, " \n") && strings.Contains(w, "kube-apiserver") {
			for _, part := range strings.Fields(w) {
				out = append(out, strings.TrimRight(quotes.Replace(part), ";"))
			}
			continue
		}
		out = append(out, w)
	}
	return out
}

var quotes = strings.NewReplacer(`"`, "", "'", "")

// flagValue is what a flag was set to last: --flag=VALUE, or the word after --flag. As
// Kubernetes takes them, flags may be written with underscores.
func flagValue(words []string, flag string) (value string) {
	for i, w := range words {
		name, v, found := strings.Cut(w, "=")
		if strings.ReplaceAll(name, "_", "-") != flag {
			continue
		}
		if !found && i+1 < len(words) {
			v = words[i+1]
		}
		value = cmp.Or(v, value)
	}
	return value
}

// onHost is where a container's file lies on the machine, by the pod's mounts.
func onHost(p *pod, c container, path string) (string, error) {
	path = filepath.Clean(path)
	var at *mount
	for i, m := range c.VolumeMounts {
		if dir := filepath.Clean(m.MountPath); (path == dir ||
			strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")) && (at == nil ||
			len(dir) > len(filepath.Clean(at.MountPath))) {
			at = &c.VolumeMounts[i]
		}
	}
	if at == nil {
		return path, nil
	}
	for _, v := range p.Spec.Volumes {
		if v.Name == at.Name && v.HostPath != nil {
			return filepath.Join(v.HostPath.Path, at.SubPath, strings.TrimPrefix(path, filepath.Clean(at.MountPath))),
				nil
		}
	}
	return "", fmt.Errorf("%s lies in the pod's volume %q, which is no folder of this machine: name the file with "+
		"--file", path, at.Name)
}
