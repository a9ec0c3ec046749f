package pki

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/test/capped"
)

// Certificates in each form that a CA hands back, keys, requests, and bundles.
func FuzzCertificates(f *testing.F) {
	key, keyPEM, err := newKey()
	if err != nil {
		f.Fatal(err)
	}
	cert, certPEM, certErr := selfSign(key, time.Now(), time.Hour)
	request, requestErr := newRequest(key, "cp-1")
	bundle, err := json.Marshal(Bundle{ID: "b", CACert: string(certPEM)})
	if err := errors.Join(certErr, requestErr, err); err != nil {
		f.Fatal(err)
	}
	capped.Fuzz(f, 256, func(t *testing.T, data []byte) {
		if certs, err := decodeAnyForm(data); err == nil && len(certs) == 0 {
			t.Error("neither a certificate nor an error")
		}
		_, _ = parseCerts(data)
		_, _ = parseKey(data)
		_, _ = parseRequest(data)
		if b := new(Bundle); json.Unmarshal(data, b) == nil {
			_, _ = b.files("/pki/etcd")
		}
	}, string(certPEM), string(cert.Raw), string(keyPEM), string(request), string(bundle))
}
