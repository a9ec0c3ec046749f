package pki

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// A renewal changes only the dates of a certificate: key, names, addresses and usages stay.
// Therefore only one file is replaced, and a process that starts never finds half a pair (field
// case T3). The node that signs does not have to trust what another says about itself.

// ErrNotRenewed is the error for a certificate that cannot be renewed.
var ErrNotRenewed = errors.New("not renewed")

// Due returns the certificates that should be renewed now: less than a third of their time is left,
// and the CA lives longer than they do. Others that will be due soon are renewed with them. If none
// is due, next is when the first will be, zero if never. Certificates that cannot be read or are of
// another CA do not count. Inspect reports them.
func Due(pkiDir string, now time.Time) (due []Name, next time.Time, err error) {
	ca, err := readCA(pkiDir)
	if err != nil {
		return nil, next, err
	}
	var soon []Name
	for _, k := range leaves {
		p, err := readPair(CertFile(pkiDir, k.name), KeyFile(pkiDir, k.name))
		if err != nil || p.have != both || !samePublic(p.certs[0].PublicKey, p.key) ||
			!signedBy(p.certs[0], p.certs[1:], ca.certs) {
			continue
		}
		c := p.certs[0]
		if !slices.ContainsFunc(ca.certs, func(a *x509.Certificate) bool { return a.NotAfter.After(c.NotAfter) }) {
			continue
		}
		at := c.NotAfter.Add(-life(c) / 3)
		if next.IsZero() || at.Before(next) {
			next = at
		}
		if now.After(at.Add(-life(c) / 10)) {
			soon = append(soon, k.name)
		}
	}
	if next.IsZero() || !now.After(next) {
		return nil, next, nil
	}
	return soon, next, nil
}

// life returns how long c was made to be valid. kubeadm dates its certificates back to the creation
// of the CA, and a renewal must not make that longer than a year.
func life(c *x509.Certificate) time.Duration {
	return min(c.NotAfter.Sub(c.NotBefore)-Backdate, DefaultLeafLife)
}

// renewalRequests returns the present certificates, each with a request that proves that the node
// has its key.
func renewalRequests(pkiDir string, names []Name) (map[string]wire.Renewal, error) {
	out := map[string]wire.Renewal{}
	for _, n := range names {
		p, err := readPair(CertFile(pkiDir, n), KeyFile(pkiDir, n))
		if err != nil {
			return nil, err
		}
		if p.have != both {
			return nil, fmt.Errorf("%s or its key is missing", CertFile(pkiDir, n))
		}
		csr, err := newRequest(p.key, string(n))
		if err != nil {
			return nil, err
		}
		out[string(n)] = wire.Renewal{Cert: encodeCerts(p.certs), CSR: string(csr)}
	}
	return out, nil
}

// SignRenewals signs each certificate again with the CA in pkiDir, for as long as the old one was
// valid. ErrNoCAKey: this node cannot sign. ErrNotRenewed: this CA did not sign the certificate,
// its key is another, or it has expired and expired is false.
func SignRenewals(pkiDir string, in map[string]wire.Renewal, expired bool, now time.Time) (map[string]string, error) {
	ca, err := signingCA(pkiDir, now)
	if err != nil {
		return nil, err
	}
	out := map[string]string{}
	for name, r := range in {
		old, err := renewable(ca, r)
		if err == nil && !expired && now.After(old.NotAfter) {
			err = fmt.Errorf("%w: it expired on %s", ErrNotRenewed, stamp(old.NotAfter))
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		crt, err := ca.issue(&x509.Certificate{Subject: old.Subject, KeyUsage: old.KeyUsage,
			ExtKeyUsage: old.ExtKeyUsage,
			DNSNames:    old.DNSNames, IPAddresses: old.IPAddresses}, old.PublicKey, now, life(old))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		out[name] = string(crt)
	}
	return out, nil
}

func renewable(ca authority, r wire.Renewal) (*x509.Certificate, error) {
	cs, err := parseCerts([]byte(r.Cert))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotRenewed, err)
	}
	req, err := parseProof([]byte(r.CSR))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotRenewed, err)
	}
	want, err := x509.MarshalPKIXPublicKey(cs[0].PublicKey)
	if err != nil {
		return nil, err
	}
	switch {
	case cs[0].IsCA:
		return nil, fmt.Errorf("%w: it is a CA", ErrNotRenewed)
	case !signedBy(cs[0], cs[1:], ca.certs):
		return nil, fmt.Errorf("%w: issuer %q is another CA than this cluster's", ErrNotRenewed, cs[0].Issuer)
	case !bytes.Equal(want, req.RawSubjectPublicKeyInfo):
		return nil, fmt.Errorf("%w: the request was made with another key", ErrNotRenewed)
	}
	return cs[0], nil
}

// Renew renews the named certificates. If the CA's key is on this node, it signs here, also
// certificates that have expired. Otherwise ask finds somebody who signs. It returns the names of
// those that were renewed, also with an error. Audience.Renew is the same with a look at who runs.
func Renew(pkiDir string, names []Name, now time.Time,
	ask func(map[string]wire.Renewal) (map[string]string, error)) ([]string, error) {
	certs, err := renewed(pkiDir, names, now, ask)
	if err != nil {
		return nil, err
	}
	return takeRenewed(pkiDir, certs)
}

// Signer has certificates signed anew on another node.
type Signer = func(map[string]wire.Renewal) (map[string]string, error)

// renewed returns the new certificates, and writes nothing.
func renewed(pkiDir string, names []Name, now time.Time, ask Signer) (map[string]string, error) {
	in, err := renewalRequests(pkiDir, names)
	if err != nil {
		return nil, err
	}
	certs, err := SignRenewals(pkiDir, in, true, now)
	if errors.Is(err, ErrNoCAKey) {
		return ask(in)
	}
	return certs, err
}

// takeRenewed replaces the old certificates. Each new one must match the present key and be valid
// for longer, or be its twin. The error names the first that is not; that one and those after it
// stay as they were.
func takeRenewed(pkiDir string, certs map[string]string) (renewed []string, err error) {
	unlock, err := awaitLock(pkiDir)
	if err != nil {
		return nil, err
	}
	defer unlock()
	ca, err := readCA(pkiDir)
	if err != nil {
		return nil, err
	}
	for _, k := range leaves {
		text, ok := certs[string(k.name)]
		if !ok {
			continue
		}
		file := CertFile(pkiDir, k.name)
		p, err := readPair(file, KeyFile(pkiDir, k.name))
		if err != nil {
			return renewed, err
		}
		cs, err := parseCerts([]byte(text))
		switch {
		case err != nil:
			return renewed, fmt.Errorf("new certificate for %s: %w", file, err)
		case p.have != both || !samePublic(cs[0].PublicKey, p.key) || !signedBy(cs[0], cs[1:], ca.certs):
			return renewed, fmt.Errorf("the new certificate does not match %s and this node's CA; the old one stays",
				KeyFile(pkiDir, k.name))
		case !cs[0].NotAfter.After(p.certs[0].NotAfter) && !twins(cs[0], p.certs[0]):
			return renewed, fmt.Errorf("the new certificate for %s expires on %s, not later than the old one; the old "+
				"one stays", file, stamp(cs[0].NotAfter))
		}
		if err := durable.WriteFile(file, []byte(text), modeCert); err != nil {
			return renewed, err
		}
		renewed = append(renewed, string(k.name))
	}
	return renewed, nil
}

// twins reports whether two renewals have met, as the agent's and a person's can. Dates have whole
// seconds, and two nodes may have signed, so the later one need not end later.
func twins(a, b *x509.Certificate) bool {
	return !a.Equal(b) && life(a) == life(b) && a.NotAfter.Sub(b.NotAfter).Abs() < time.Minute &&
		a.NotBefore.Sub(b.NotBefore).Abs() < time.Minute
}
