package pki

import "crypto/x509"

// KeyPin returns the Pin that a certificate for this private key has. The key must be able to sign:
// its public half alone is known to everybody.
func KeyPin(keyPEM []byte) (string, error) {
	key, err := parseKey(keyPEM)
	if err != nil {
		return "", err
	}
	signed, err := newRequest(key, "proof")
	if err != nil {
		return "", err
	}
	proof, err := parseProof(signed)
	if err != nil {
		return "", err
	}
	return Pin(&x509.Certificate{RawSubjectPublicKeyInfo: proof.RawSubjectPublicKeyInfo}), nil
}
