package pki

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"time"
)

// How long certificates are valid. NotBefore is a little in the past, so that a node whose clock is
// behind accepts them.
const (
	DefaultCALife   = 10 * 365 * 24 * time.Hour
	DefaultLeafLife = 365 * 24 * time.Hour
	Backdate        = time.Hour
)

// authority is what this node has of the CA.
type authority struct {
	certs []*x509.Certificate // everything in ca.crt
	cert  *x509.Certificate   // the one that belongs to key; nil: this node cannot sign
	key   crypto.Signer
	have  half
}

// readCA reads the CA in pkiDir. A node may have the certificate without the key. A key that
// belongs to no certificate in ca.crt is an error.
func readCA(pkiDir string) (authority, error) {
	certFile, keyFile := CertFile(pkiDir, CA), KeyFile(pkiDir, CA)
	p, err := readPair(certFile, keyFile)
	if err != nil {
		return authority{}, fmt.Errorf("certificate authority: %w", err)
	}
	a := authority{certs: p.certs, key: p.key, have: p.have}
	for _, c := range p.certs {
		if notCA(c) {
			return a, fmt.Errorf("%s: certificate %q is not a CA; put the CA that signs etcd's certificates there",
				certFile, c.Subject)
		}
	}
	if p.have == both {
		if a.cert = p.matching(); a.cert == nil {
			return a, fmt.Errorf("%s does not belong to %s: the keys differ; restore the one that was replaced",
				keyFile, certFile)
		}
	}
	return a, nil
}

func notCA(c *x509.Certificate) bool {
	return !c.IsCA || c.KeyUsage != 0 && c.KeyUsage&x509.KeyUsageCertSign == 0
}

// canSign returns why the CA cannot sign now, with the file's name.
func (a authority) canSign(pkiDir string, now time.Time) error {
	certFile := CertFile(pkiDir, CA)
	switch {
	case a.have == certOnly:
		return fmt.Errorf("%s is missing, so the CA %s cannot sign; make a bundle on a node that has the key; %s",
			KeyFile(pkiDir, CA), certFile, WithoutKey)
	case a.cert == nil:
		return fmt.Errorf("there is no CA at %s", certFile)
	case now.After(a.cert.NotAfter):
		return fmt.Errorf("the CA %s expired on %s (now %s): it cannot sign", certFile, stamp(a.cert.NotAfter),
			stamp(now))
	case now.Before(a.cert.NotBefore):
		return fmt.Errorf("the CA %s is valid from %s, and this clock says %s: check the clock", certFile,
			stamp(a.cert.NotBefore), stamp(now))
	}
	return nil
}

// caName is the common name of a CA that this program or kubeadm has made.
const caName = "etcd-ca"

// selfSign makes the CA certificate.
func selfSign(key crypto.Signer, now time.Time, life time.Duration) (*x509.Certificate, []byte, error) {
	sn, err := serial()
	if err != nil {
		return nil, nil, err
	}
	t := &x509.Certificate{
		SerialNumber:          sn,
		Subject:               pkix.Name{CommonName: caName},
		NotBefore:             now.Add(-Backdate),
		NotAfter:              now.Add(life),
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment,
		BasicConstraintsValid: true,
		IsCA:                  true,
	}
	der, err := x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)
	if err != nil {
		return nil, nil, fmt.Errorf("sign the CA certificate: %w", err)
	}
	c, err := x509.ParseCertificate(der)
	return c, encodeCert(der), err
}

// sign makes certificate k of p's node for the public key pub.
func (a authority) sign(k kind, p *Params, pub crypto.PublicKey) ([]byte, error) {
	s, err := p.sans(k)
	if err != nil {
		return nil, err
	}
	t := &x509.Certificate{
		Subject:     k.subject(p.Node),
		KeyUsage:    x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment,
		ExtKeyUsage: k.usages(),
		DNSNames:    s.names,
		IPAddresses: s.ips,
	}
	crt, err := a.issue(t, pub, p.now(), p.leafLife())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", k.name, err)
	}
	return crt, nil
}

// issue signs t for pub. The certificate never outlives the CA.
func (a authority) issue(t *x509.Certificate, pub crypto.PublicKey, now time.Time, life time.Duration) ([]byte, error) {
	var err error
	if t.SerialNumber, err = serial(); err != nil {
		return nil, err
	}
	t.NotBefore, t.NotAfter = now.Add(-Backdate), now.Add(life)
	if t.NotAfter.After(a.cert.NotAfter) {
		t.NotAfter = a.cert.NotAfter
	}
	der, err := x509.CreateCertificate(rand.Reader, t, a.cert, pub, a.key)
	if err != nil {
		return nil, fmt.Errorf("sign a certificate: %w", err)
	}
	return encodeCert(der), nil
}

func serial() (*big.Int, error) {
	n, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 126))
	if err != nil {
		return nil, fmt.Errorf("serial number: %w", err)
	}
	return n.Add(n, big.NewInt(1)), nil
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }
