package backup

import (
	"encoding/json"
	"path/filepath"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
)

// Origin is what a companion says of itself. Whoever wrote it could say anything.
type Origin struct {
	Node    string `json:"node"`
	Address string `json:"address"`
	// Missing names the files that could not be read when it was saved.
	Missing string `json:"missing"`
}

// OriginOf reads it from a companion's files. What they do not say is "unknown".
func OriginOf(files []archive.File) Origin {
	o := Origin{Node: "unknown", Address: "unknown"}
	for _, f := range files {
		if f.Path == companionVersions {
			_ = json.Unmarshal(f.Data, &o)
		}
	}
	return o
}

// KeyHash is the hash of a private key that a companion holds.
type KeyHash struct{ Path, Hash string }

// KeyHashes names the cluster's long-lived private keys in a companion. They stand for a signature:
// without the age identity nobody can change a part of it, so who put such a key in wrote it all.
func KeyHashes(files []archive.File) (out []KeyHash) {
	var tried int64
	for _, f := range files {
		if name := filepath.Base(f.Path); name != "ca.key" && name != "sa.key" ||
			int64(len(f.Data)) > limits.CompanionKey.Most {
			continue
		}
		if tried++; tried > limits.CompanionKeys.Most {
			break
		}
		if hash, err := pki.KeyPin(f.Data); err == nil {
			out = append(out, KeyHash{f.Path, hash})
		}
	}
	return out
}
