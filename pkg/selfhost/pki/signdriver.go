package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// DriverLife is how long a driver certificate from an agent is valid. Its holder asks for the next
// one long before.
const DriverLife = 24 * time.Hour

// ErrNoCAKey says that this node cannot sign. Another one may.
var ErrNoCAKey = errors.New("no CA key on this node")

// WithoutKey is the way out of every message that sends a person to the CA's key.
const WithoutKey = "if the key is on no node, run `bootstrap pki requests` on the host that needs certificates"

// LostKey follows WithoutKey where the CA may be the cluster's own.
const LostKey = "if the key is lost, run `bootstrap pki new-ca`"

// OperatorWithoutKey is the same for the operator's certificate.
const OperatorWithoutKey = "if the key is on no node, run `bootstrap pki requests --operator` on any node"

// NobodySigns reports whether err is the refusal NoCAKey of every agent that was asked.
func NobodySigns(err error) bool {
	switch e := err.(type) {
	case *wire.Refusal:
		return e.Name == "NoCAKey"
	case interface{ Unwrap() []error }:
		return !slices.ContainsFunc(e.Unwrap(), func(err error) bool { return !NobodySigns(err) })
	}
	return err != nil && NobodySigns(errors.Unwrap(err))
}

// SignDriver signs a driver certificate with the CA in pkiDir, valid for DriverLife. It uses only
// the key and the common name of the request, and checks that the sender has the key. If the CA's
// key is not on this node, the error is ErrNoCAKey.
func SignDriver(pkiDir string, csr []byte, now time.Time) ([]byte, error) {
	req, err := parseRequest(csr)
	if err != nil {
		return nil, err
	}
	ca, err := signingCA(pkiDir, now)
	if err != nil {
		return nil, err
	}
	p := &Params{LeafLife: DriverLife, Now: func() time.Time { return now }}
	return ca.sign(kind{name: Driver, cn: req.Subject.CommonName, org: OrgDrivers}, p, req.PublicKey)
}

// parseRequest reads a request for a new key.
func parseRequest(b []byte) (*x509.CertificateRequest, error) {
	req, err := parseProof(b)
	if err != nil {
		return nil, err
	}
	switch req.PublicKey.(type) {
	case *ecdsa.PublicKey, ed25519.PublicKey:
		return req, nil
	}
	return nil, fmt.Errorf("certificate request with a %T; expected ECDSA or Ed25519", req.PublicKey)
}

// parseProof reads a request with any type of key, and checks that its sender has that key.
func parseProof(b []byte) (*x509.CertificateRequest, error) {
	block, rest := pem.Decode(b)
	if block == nil || block.Type != "CERTIFICATE REQUEST" || len(rest) > 0 {
		return nil, errors.New("expected one CERTIFICATE REQUEST in PEM")
	}
	req, err := x509.ParseCertificateRequest(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("certificate request: %w", err)
	}
	if err := req.CheckSignature(); err != nil {
		return nil, fmt.Errorf("certificate request is not signed by its own key: %w", err)
	}
	if n := len(req.Subject.CommonName); n == 0 || n > 64 {
		return nil, fmt.Errorf("certificate request with a common name of %d bytes; expected 1 to 64", n)
	}
	return req, nil
}

// NewDriverRequest makes a key and a request for SignDriver, both as PEM. The key stays with the
// caller.
func NewDriverRequest(commonName string) (key, csr []byte, err error) {
	signer, key, err := newKey()
	if err != nil {
		return nil, nil, err
	}
	csr, err = newRequest(signer, commonName)
	return key, csr, err
}

func newRequest(key crypto.Signer, commonName string) ([]byte, error) {
	der, err := x509.CreateCertificateRequest(rand.Reader,
		&x509.CertificateRequest{Subject: pkix.Name{CommonName: commonName}}, key)
	if err != nil {
		return nil, fmt.Errorf("certificate request: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}), nil
}
