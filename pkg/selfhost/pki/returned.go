package pki

import (
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/smallstep/pkcs7"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// returned is what a CA has handed back.
type returned struct {
	certs []*x509.Certificate
	file  map[*x509.Certificate]string
	// skipped are the files that gave no certificate, each with the reason.
	skipped []string
}

// readReturned reads the certificates in files and below folders. Names of files mean nothing.
func readReturned(paths []string) (*returned, error) {
	r := &returned{file: map[*x509.Certificate]string{}}
	for _, path := range paths {
		path, err := filepath.EvalSymlinks(path)
		if err == nil {
			err = filepath.WalkDir(path, r.visit)
		}
		if err != nil {
			return nil, fmt.Errorf("read the signed certificates: %w", err)
		}
	}
	return r, nil
}

func (r *returned) visit(path string, d fs.DirEntry, err error) error {
	if err != nil || d.IsDir() {
		return err
	}
	certs, err := readAnyForm(path)
	if err != nil {
		r.skipped = append(r.skipped, err.Error())
	}
	for _, c := range certs {
		r.certs, r.file[c] = append(r.certs, c), path
	}
	return nil
}

// readAnyForm returns at least one certificate, or an error that names the file.
func readAnyForm(path string) ([]*x509.Certificate, error) {
	st, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !st.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is no plain file", path)
	}
	b, err := limits.KeyFile.ReadFile(path)
	if err != nil {
		return nil, err
	}
	certs, err := decodeAnyForm(b)
	if err != nil {
		return nil, fmt.Errorf("%s %w", path, err)
	}
	return certs, nil
}

// armor finds PEM where encoding/pem does not: indented in a mail, or in a string of JSON.
var (
	armor    = regexp.MustCompile(`-----BEGIN (?:(?:X509 )?CERTIFICATE|PKCS ?#?7[A-Z ]*|CMS)-----([^-]*)-----END`)
	unescape = strings.NewReplacer(`\n`, "", `\r`, "", `\/`, "/")
)

func decodeAnyForm(b []byte) ([]*x509.Certificate, error) {
	plain := string(text.Decode(b))
	decoded := unbase64(plain)
	for _, der := range [][]byte{b, decoded} {
		if certs, err := decodeDER(der); err == nil {
			return certs, nil
		}
	}
	var out []*x509.Certificate
	for _, m := range armor.FindAllStringSubmatch(plain+string(decoded), -1) {
		certs, err := decodeDER(unbase64(m[1]))
		if err != nil {
			return nil, fmt.Errorf("has a certificate that cannot be read (%w)", err)
		}
		out = append(out, certs...)
	}
	switch {
	case len(out) > 0:
		return out, nil
	case strings.Contains(plain, "CERTIFICATE REQUEST"):
		return nil, errors.New("is a request")
	}
	return nil, errors.New("has no certificate as PEM, DER or PKCS #7")
}

// unbase64 returns nil for what is not base64.
func unbase64(s string) []byte {
	b, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(unescape.Replace(s)), ""))
	if err != nil {
		return nil
	}
	return b
}

// decodeDER reads certificates, bare or in PKCS #7. The label of a PEM block does not tell which.
func decodeDER(der []byte) ([]*x509.Certificate, error) {
	if len(der) == 0 {
		return nil, errors.New("it is empty or not base64")
	}
	certs, err := x509.ParseCertificates(der)
	if err == nil {
		return certs, nil
	}
	if p, other := pkcs7.Parse(der); other == nil && len(p.Certificates) > 0 {
		return p.Certificates, nil
	}
	return nil, err
}
