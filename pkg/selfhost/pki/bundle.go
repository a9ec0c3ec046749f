package pki

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// PEMPair is a certificate and its key.
type PEMPair struct {
	Cert string `json:"cert"`
	Key  string `json:"key"`
}

// Bundle is everything a new node needs, in one file. It is made on a node with the CA's key or by
// ReadSigned, and used once on the new node. It holds private keys, so its mode is 0600.
type Bundle struct {
	V int `json:"v"`
	// ID is random. The node's state directory records it when the bundle is used.
	ID   string    `json:"id"`
	Made time.Time `json:"made"`
	// Identity is the new node's. The node itself chooses the directories.
	Identity wire.Identity `json:"identity"`
	CACert   string        `json:"caCert,omitempty"`
	// CAKey is set only if it was asked for.
	CAKey  string           `json:"caKey,omitempty"`
	Leaves map[Name]PEMPair `json:"leaves,omitempty"`
	// CAKeyDeclined: the node is not to get the key later either.
	CAKeyDeclined bool `json:"caKeyDeclined,omitempty"`
	// Targets are the first targets of the node's proxy. If nil, it gets them later.
	Targets *wire.Targets `json:"targets,omitempty"`
	// Claim is the state directory that uses this file (UnpackFile). Spent: it was used, and the
	// keys were removed.
	Claim string    `json:"claim,omitempty"`
	Spent time.Time `json:"spent,omitzero"`
}

// BundleParams are the parameters of NewBundle.
type BundleParams struct {
	// Params name the new node. PKIDir belongs to the present node, whose CA signs.
	Params
	// Identity is a template for Ports, Runtime and SeedRuntime.
	Identity wire.Identity
	// WithCAKey adds the CA's key, so that the new node can sign, too.
	WithCAKey bool
	// Targets of the present node's proxy, or nil.
	Targets *wire.Targets
}

// NewBundle makes and signs all certificates of a new node. It writes nothing. If the CA is missing
// or cannot sign, the error names the file.
func NewBundle(p BundleParams) (*Bundle, error) {
	if err := p.check(); err != nil {
		return nil, err
	}
	ca, err := readCA(p.PKIDir)
	if err != nil {
		return nil, err
	}
	if err := ca.canSign(p.PKIDir, p.now()); err != nil {
		return nil, err
	}
	crt, err := os.ReadFile(CertFile(p.PKIDir, CA))
	if err != nil {
		return nil, err
	}
	id := p.Identity
	b := &Bundle{V: wire.V, ID: newID(), Made: p.now().UTC(), CACert: string(crt), Leaves: map[Name]PEMPair{},
		Targets: p.Targets,
		Identity: wire.Identity{V: wire.V, Node: p.Node, Ports: id.Ports, Runtime: id.Runtime,
			SeedRuntime: id.SeedRuntime}}
	if p.WithCAKey {
		k, err := os.ReadFile(KeyFile(p.PKIDir, CA))
		if err != nil {
			return nil, err
		}
		b.CAKey = string(k)
	}
	for _, k := range leaves {
		key, keyPEM, err := newKey()
		if err != nil {
			return nil, err
		}
		cert, err := ca.sign(k, &p.Params, key.Public())
		if err != nil {
			return nil, err
		}
		b.Leaves[k.name] = PEMPair{Cert: string(cert), Key: string(keyPEM)}
	}
	return b, nil
}

// WriteFile writes the bundle durably. It does not replace an existing file.
func (b *Bundle) WriteFile(path string) error {
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("%s exists already; name another file", path)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return durable.WriteJSON(path, b)
}

// ReadBundle reads a bundle file. It reads a used one too, with Spent set.
func ReadBundle(path string) (*Bundle, error) {
	b := &Bundle{}
	saved, err := limits.KeyFile.ReadFile(path)
	if err == nil { // people carry it from host to host, also through editors
		err = durable.ParseJSON(path, text.Decode(saved), wire.V, b)
	}
	if err != nil {
		return nil, fmt.Errorf("read bundle: %w", err)
	}
	if b.ID == "" || b.Identity.Node.Name == "" {
		return nil, fmt.Errorf("%s is not a bundle: it has no ID or no node", path)
	}
	return b, nil
}

// file is one file of a bundle.
type file struct {
	path string
	data []byte
	mode fs.FileMode
}

// files checks that the bundle is complete, and lists its files in the order in which they are
// written: the CA first, each key before its certificate. It accepts only names of the layout.
func (b *Bundle) files(pkiDir string) ([]file, error) {
	bad := func(n Name, err error) error {
		return fmt.Errorf("bundle %s for node %s is damaged: %s: %w; make a new one", b.ID, b.Identity.Node.Name, n,
			err)
	}
	cas, err := parseCerts([]byte(b.CACert))
	if err != nil {
		return nil, bad(CA, err)
	}
	var out []file
	if b.CAKey != "" {
		key, err := parseKey([]byte(b.CAKey))
		if err != nil {
			return nil, bad(CA, err)
		}
		if (pair{certs: cas, key: key}).matching() == nil {
			return nil, bad(CA, errors.New("key and certificate do not match"))
		}
		out = append(out, file{KeyFile(pkiDir, CA), []byte(b.CAKey), modeKey})
	}
	if b.CAKeyDeclined {
		out = append(out, file{declinedFile(pkiDir), []byte(declinedText), modeCert})
	}
	out = append(out, file{CertFile(pkiDir, CA), []byte(b.CACert), modeCert})
	if len(b.Leaves) > len(leaves) {
		return nil, bad(CA, fmt.Errorf("%d certificates, at most %d known", len(b.Leaves), len(leaves)))
	}
	for _, k := range leaves {
		l, ok := b.Leaves[k.name]
		if !ok {
			return nil, bad(k.name, errors.New("missing"))
		}
		if err := checkPEM(l, cas); err != nil {
			return nil, bad(k.name, err)
		}
		out = append(out, file{KeyFile(pkiDir, k.name), []byte(l.Key), modeKey},
			file{CertFile(pkiDir, k.name), []byte(l.Cert), modeCert})
	}
	return out, nil
}

func checkPEM(l PEMPair, cas []*x509.Certificate) error {
	cs, err := parseCerts([]byte(l.Cert))
	if err != nil {
		return err
	}
	key, err := parseKey([]byte(l.Key))
	if err != nil {
		return err
	}
	if !samePublic(cs[0].PublicKey, key) {
		return errors.New("key and certificate do not match")
	}
	if !signedBy(cs[0], cs[1:], cas) {
		return errors.New("not signed by the bundle's CA")
	}
	return nil
}

func newID() string {
	b := make([]byte, 16)
	_, _ = rand.Read(b) // never fails (crypto/rand)
	return hex.EncodeToString(b)
}
