package pki

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// NewCA makes a CA beside the node's present one, and returns ca.crt. It makes none if the node has
// a key already, so that an interrupted change goes on.
func NewCA(id wire.Identity, now time.Time) (string, error) {
	unlock, err := awaitLock(id.PKIDir)
	if err != nil {
		return "", err
	}
	defer unlock()
	ca, err := readCA(id.PKIDir)
	if err != nil {
		return "", err
	}
	if ca.cert != nil {
		return CACert(id.PKIDir)
	}
	key, keyPEM, err := newKey()
	if err != nil {
		return "", err
	}
	cert, _, err := selfSign(key, now, DefaultCALife)
	if err != nil {
		return "", err
	}
	// Here the certificate comes first. A crash then leaves a CA that can never sign, whereas a key
	// that belongs to no certificate would make the present CA unreadable.
	if err := ca.add(id.PKIDir, cert); err != nil {
		return "", err
	}
	if err := writeCAKey(id, keyPEM); err != nil {
		return "", err
	}
	return CACert(id.PKIDir)
}

// Trust adds to ca.crt the CAs that it lacks. Processes trust them from their next start.
func Trust(pkiDir, certPEM string) error {
	certs, err := parseCerts([]byte(certPEM))
	if err != nil {
		return wire.BadRequest{Err: err}
	}
	if slices.ContainsFunc(certs, notCA) {
		return wire.BadRequest{Err: errors.New("a certificate is not that of a CA")}
	}
	unlock, err := awaitLock(pkiDir)
	if err != nil {
		return err
	}
	defer unlock()
	ca, err := readCA(pkiDir)
	if err != nil {
		return err
	}
	return ca.add(pkiDir, certs...)
}

// add puts new CAs first, because Inspect reports when the first CA ends.
func (a authority) add(pkiDir string, certs ...*x509.Certificate) error {
	certs = slices.DeleteFunc(certs, func(c *x509.Certificate) bool { return slices.ContainsFunc(a.certs, c.Equal) })
	file := CertFile(pkiDir, CA)
	switch {
	case len(a.certs) == 0:
		return fmt.Errorf("%s is missing", file)
	case len(certs) == 0:
		return nil
	}
	return durable.WriteFile(file, []byte(encodeCerts(certs)+encodeCerts(a.certs)), modeCert)
}
