package pki

import (
	"bytes"
	"errors"
	"fmt"
	"os"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Readdress replaces the server certificates that lack a present address of the node, or do not
// match their key. All others stay. Without a bundle, the CA's key on this node signs new
// certificates for the existing keys. With a bundle, its keys and certificates are used. With dry
// it only returns which ones it would replace. Each file is replaced as a whole. If a crash leaves
// a key and a certificate that do not match, the next call replaces them.
func Readdress(p Params, b *Bundle, dry bool) (replaced []string, err error) {
	return replace(p, b, dry, p.lacking)
}

// TakeBundle replaces all of the node's keys and certificates with those of a bundle for the same
// node. If a crash leaves a pair that does not match, the next call replaces it.
func TakeBundle(p Params, b *Bundle) (replaced []string, err error) {
	return replace(p, b, false, func() []kind { return leaves })
}

func replace(p Params, b *Bundle, dry bool, which func() []kind) (replaced []string, err error) {
	if err := p.check(); err != nil {
		return nil, err
	}
	unlock, err := awaitLock(p.PKIDir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	ca, err := readCA(p.PKIDir)
	if err != nil {
		return nil, err
	}
	old := which()
	if len(old) == 0 {
		return nil, nil
	}
	pairs := p.signAnew(ca)
	if b != nil {
		if pairs, err = b.pairsFor(&p); err != nil {
			return nil, err
		}
	} else if err := ca.canSign(p.PKIDir, p.now()); err != nil {
		return nil, err
	}
	for _, k := range old {
		l, err := pairs(k)
		if err != nil {
			return replaced, err
		}
		if !dry && l.Key != "" {
			err = durable.WriteFile(KeyFile(p.PKIDir, k.name), []byte(l.Key), modeKey)
		}
		if !dry && err == nil {
			err = durable.WriteFile(CertFile(p.PKIDir, k.name), []byte(l.Cert), modeCert)
		}
		if err != nil {
			return replaced, err
		}
		replaced = append(replaced, CertFile(p.PKIDir, k.name))
	}
	return replaced, nil
}

// lacking returns the server certificates that others would refuse at the node's addresses.
func (p *Params) lacking() (out []kind) {
	want, err := nodeSANs(p.Node, p.ProxyAddresses)
	for _, k := range leaves {
		if !k.server || err != nil {
			continue
		}
		pr, err := readPair(CertFile(p.PKIDir, k.name), KeyFile(p.PKIDir, k.name))
		if err != nil || pr.have != both || !samePublic(pr.certs[0].PublicKey, pr.key) ||
			len(wrongSANs(pr.certs[0], k, want)) > 0 {
			out = append(out, k)
		}
	}
	return out
}

// signAnew signs new certificates for the existing keys.
func (p *Params) signAnew(ca authority) func(kind) (PEMPair, error) {
	return func(k kind) (PEMPair, error) {
		text, err := os.ReadFile(KeyFile(p.PKIDir, k.name))
		if err != nil {
			return PEMPair{}, fmt.Errorf("read private key: %w", err)
		}
		key, err := parseKey(text)
		if err != nil {
			return PEMPair{}, fmt.Errorf("%s: %w", KeyFile(p.PKIDir, k.name), err)
		}
		crt, err := ca.sign(k, p, key.Public())
		return PEMPair{Cert: string(crt)}, err
	}
}

// pairsFor returns the bundle's pairs, if it is for this node and of its CA.
func (b *Bundle) pairsFor(p *Params) (func(kind) (PEMPair, error), error) {
	if err := b.isFor(p.Node); err != nil {
		return nil, err
	}
	switch own, err := os.ReadFile(CertFile(p.PKIDir, CA)); {
	case err != nil:
		return nil, err
	case !bytes.Equal(bytes.TrimSpace(own), bytes.TrimSpace([]byte(b.CACert))):
		return nil, errors.New("the bundle is of another CA than this node's; make it on a node of this cluster")
	}
	if _, err := b.files(p.PKIDir); err != nil { // checks every pair
		return nil, err
	}
	return func(k kind) (PEMPair, error) { return b.Leaves[k.name], nil }, nil
}

// isFor refuses a bundle that was used, or is another node's.
func (b *Bundle) isFor(node wire.NodeRef) error {
	switch {
	case !b.Spent.IsZero():
		return fmt.Errorf("the bundle for node %s was used on %s: %w; make a new one", b.Identity.Node.Name,
			stamp(b.Spent), ErrBundleUsed)
	case b.Identity.Node.Name != node.Name || b.Identity.Node.Address != node.Address:
		return fmt.Errorf("the bundle is for node %s at %s, this is %s at %s; make one for it",
			b.Identity.Node.Name, b.Identity.Node.Address, node.Name, node.Address)
	}
	return nil
}
