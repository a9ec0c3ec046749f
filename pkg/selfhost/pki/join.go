package pki

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// hashPrefix is the same as in kubeadm's --discovery-token-ca-cert-hash.
const hashPrefix = "sha256:"

// Pin is the hash that identifies a CA before it is trusted: SHA-256 of its public key
// (SubjectPublicKeyInfo, RFC 7469). It stays the same when the CA is renewed.
func Pin(c *x509.Certificate) string {
	s := sha256.Sum256(c.RawSubjectPublicKeyInfo)
	return hashPrefix + hex.EncodeToString(s[:])
}

// CheckPin returns what is wrong with a pin that a person typed.
func CheckPin(s string) error {
	b, err := hex.DecodeString(strings.TrimPrefix(s, hashPrefix))
	if !strings.HasPrefix(s, hashPrefix) || err != nil || len(b) != sha256.Size {
		return fmt.Errorf("%q is not the hash of a CA: expected sha256: and 64 hexadecimal digits, as `bootstrap "+
			"token create` prints it", s)
	}
	return nil
}

// CAPins returns the pins of all CA certificates in pkiDir.
func CAPins(pkiDir string) ([]string, error) {
	ca, err := readCA(pkiDir)
	if err != nil {
		return nil, err
	}
	if len(ca.certs) == 0 {
		return nil, fmt.Errorf("there is no CA at %s", CertFile(pkiDir, CA))
	}
	var out []string
	for _, c := range ca.certs {
		out = append(out, Pin(c))
	}
	return out, nil
}

// CACert reads the CA's certificates as PEM.
func CACert(pkiDir string) (string, error) {
	b, err := os.ReadFile(CertFile(pkiDir, CA))
	return string(b), err
}

// AskCAConfig is for asking an unknown agent for its CA, and for nothing else: it trusts any
// certificate. It only ends with ErrNoAgent if the server does not even claim to be an agent.
func AskCAConfig() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			if !slices.Contains(s.PeerCertificates[0].Subject.Organization, OrgAgents) {
				return ErrNoAgent
			}
			return nil
		}}
}

// ErrNoAgent says that another program answers, such as etcd.
var ErrNoAgent = errors.New("the server's certificate is not that of an agent")

// PinnedConfig is for calling agents without a certificate. It trusts only the certificates in
// caPEM that have one of the pins. If there is none, it refuses CAHashDiffers.
func PinnedConfig(caPEM string, pins []string) (*tls.Config, error) {
	cs, err := parseCerts([]byte(caPEM))
	if err != nil {
		return nil, fmt.Errorf("CA certificate: %w", err)
	}
	pool, found, have := x509.NewCertPool(), false, []string{}
	for _, c := range cs {
		have = append(have, Pin(c))
		for _, p := range pins {
			if strings.EqualFold(p, Pin(c)) {
				pool.AddCert(c)
				found = true
			}
		}
	}
	if !found {
		return nil, &wire.Refusal{Name: "CAHashDiffers", Found: strings.Join(have, ", "),
			Want: strings.Join(pins, ", ") + ", as given: compare it with the output of `bootstrap token create`; if " +
				"it is the same, another program answers at this address"}
	}
	return &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: pool, VerifyConnection: isAgent}, nil
}

// NewJoining makes the keys of a new node on that node. The bundle has neither CA nor certificates
// until Complete.
func NewJoining(id wire.Identity) (*Bundle, error) {
	b := &Bundle{V: wire.V, ID: newID(), Identity: id, Leaves: map[Name]PEMPair{}}
	for _, k := range leaves {
		_, key, err := newKey()
		if err != nil {
			return nil, err
		}
		b.Leaves[k.name] = PEMPair{Key: string(key)}
	}
	return b, nil
}

// Requests returns the certificate requests for b's keys, by name.
func (b *Bundle) Requests() (map[string]string, error) {
	out := map[string]string{}
	for n, l := range b.Leaves {
		key, err := parseKey([]byte(l.Key))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", n, err)
		}
		csr, err := newRequest(key, string(n))
		if err != nil {
			return nil, err
		}
		out[string(n)] = string(csr)
	}
	return out, nil
}

// Complete adds the cluster's answer. Unpack checks that everything belongs together before it
// writes.
func (b *Bundle) Complete(r wire.JoinReply, now time.Time) {
	b.Made, b.CACert, b.CAKey, b.Identity.Ports, b.Targets = now.UTC(), r.CACert, r.CAKey, r.Ports, r.Targets
	b.CAKeyDeclined = r.CAKeyDeclined
	for n, l := range b.Leaves {
		l.Cert = r.Certs[string(n)]
		b.Leaves[n] = l
	}
}

// SignRequests signs all certificates of p's node. csrs are certificate requests as PEM, by name.
// It uses only their keys, and checks that the sender has them. If the CA's key is not on this
// node, the error is ErrNoCAKey.
func SignRequests(p Params, csrs map[string]string) (map[string]string, error) {
	if err := p.check(); err != nil {
		return nil, err
	}
	if len(csrs) != len(leaves) {
		return nil, fmt.Errorf("%d certificate requests, expected %d: %v", len(csrs), len(leaves), Leaves())
	}
	ca, err := signingCA(p.PKIDir, p.now())
	if err != nil {
		return nil, err
	}
	out := map[string]string{}
	for _, k := range leaves {
		req, err := parseRequest([]byte(csrs[string(k.name)]))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", k.name, err)
		}
		cert, err := ca.sign(k, &p, req.PublicKey)
		if err != nil {
			return nil, err
		}
		out[string(k.name)] = string(cert)
	}
	return out, nil
}

// CanSign returns why the CA in pkiDir cannot sign now. The error is ErrNoCAKey if its key is not
// on this node.
func CanSign(pkiDir string, now time.Time) error {
	_, err := signingCA(pkiDir, now)
	return err
}

func signingCA(pkiDir string, now time.Time) (authority, error) {
	ca, err := readCA(pkiDir)
	if err != nil {
		return ca, err
	}
	if ca.have != both {
		return ca, fmt.Errorf("%s: %w", KeyFile(pkiDir, CA), ErrNoCAKey)
	}
	return ca, ca.canSign(pkiDir, now)
}

// CAKey reads the CA's private key as PEM.
func CAKey(pkiDir string) (string, error) {
	b, err := os.ReadFile(KeyFile(pkiDir, CA))
	if err != nil {
		return "", err
	}
	if blk, _ := pem.Decode(b); blk == nil {
		return "", errors.New(KeyFile(pkiDir, CA) + " holds no key")
	}
	return string(b), nil
}
