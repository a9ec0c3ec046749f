package operator

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
)

// identity reads the driver certificate anew: from the folder, or from the
// Secret. One that is not a driver's, or not of the CA beside it, is an error
// that names it. So is one that has expired, which is returned all the same.
func (o *Operator) identity(ctx context.Context) (identity, error) {
	ca, cert, key, from, err := o.pems(ctx)
	if err != nil {
		return identity{}, err
	}
	conf, leaf, err := pki.DriverConfigPEM(ca, cert, key)
	if err != nil {
		return identity{}, fmt.Errorf("%s: %w", from, err)
	}
	id := identity{tls: conf, leaf: leaf, mark: fmt.Sprintf("%s %x", from, leaf.SerialNumber)}
	if now := o.cfg.Now(); now.After(leaf.NotAfter) {
		return id, fmt.Errorf("%s: the driver certificate expired at %s", from,
			leaf.NotAfter.UTC().Format("2006-01-02T15:04:05Z"))
	}
	return id, nil
}

func (o *Operator) pems(ctx context.Context) (ca, cert, key []byte, from string, err error) {
	if dir := o.cfg.CertDir; dir != "" {
		read := func(name string) []byte {
			if err != nil {
				return nil
			}
			var b []byte
			b, err = os.ReadFile(filepath.Join(dir, name))
			return b
		}
		ca, cert, key = read("ca.crt"), read("driver.crt"), read("driver.key")
		return ca, cert, key, dir, err
	}
	u := o.unsaved.Load() // before the Secret is read, since it may be saved meanwhile
	var s corev1.Secret
	from = "Secret " + o.cfg.Namespace + "/" + o.cfg.Secret
	if err := o.api.Get(ctx, types.NamespacedName{Namespace: o.cfg.Namespace, Name: o.cfg.Secret}, &s); err != nil {
		return nil, nil, nil, from, fmt.Errorf("%s: %w", from, err)
	}
	if u != nil && bytes.Equal(u.replaces, s.Data["tls.crt"]) {
		return s.Data["ca.crt"], u.cert, u.key, from, nil
	}
	return s.Data["ca.crt"], s.Data["tls.crt"], s.Data["tls.key"], from, nil
}

// unsaved is a renewed certificate that the API did not let into the Secret. It is used while the Secret has the
// one that it replaces, so that a webhook does not end the operator within a day.
type unsaved struct{ replaces, cert, key []byte }

// save puts an unsaved certificate into the Secret, unless somebody else has put a new one there.
func (o *Operator) save(ctx context.Context) error {
	u := o.unsaved.Load()
	if u == nil {
		o.hindrances.clear(writingSecret)
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	var s corev1.Secret
	err := o.api.Get(ctx, types.NamespacedName{Namespace: o.cfg.Namespace, Name: o.cfg.Secret}, &s)
	if err == nil && bytes.Equal(u.replaces, s.Data["tls.crt"]) {
		s.Data["tls.crt"], s.Data["tls.key"] = u.cert, u.key
		err = o.api.Update(ctx, &s) // of the version that was read
	}
	if err == nil {
		o.unsaved.CompareAndSwap(u, nil)
	} else {
		err = fmt.Errorf("the operator's new certificate is only in its memory: %w", err)
	}
	o.hindrances.note(writingSecret, ReasonWritesRefused, err, o.cfg.Now())
	return err
}
