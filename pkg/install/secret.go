package install

import (
	"context"
	"encoding/base64"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// soonOver is how little life a certificate may have left before another is made.
const soonOver = time.Hour

// secret makes the operator's driver certificate, unless a good one is there: a
// key made here, signed by an agent for a day. The operator renews it from there.
func (i *Installer) secret(ctx context.Context) error {
	what := "Secret " + Secret
	return i.until(ctx, what, func(ctx context.Context) (bool, string, error) {
		have, why, err := i.haveSecret(ctx)
		if err != nil {
			return false, "", err
		}
		if have {
			i.cfg.Tell(what + ": " + why)
			return true, "", nil
		}
		s, err := i.newSecret(ctx)
		if err != nil {
			return false, "", err
		}
		opts := *i
		opts.cfg.Force = true // keys are machines' own; what was there is of no use
		if _, err := opts.send(ctx, s, false); err != nil {
			return false, "", i.said(s, err)
		}
		i.cfg.Tell(what + ": " + why + "; made, with a driver certificate that an agent signed for a day")
		return true, "", nil
	})
}

// haveSecret says whether what is there can stay.
func (i *Installer) haveSecret(ctx context.Context) (ok bool, why string, err error) {
	o, err := i.get(ctx, object("v1", "Secret", Namespace, Secret))
	if apierrors.IsNotFound(err) {
		return false, "there is none", nil
	}
	if err != nil {
		return false, "", err
	}
	part := map[string][]byte{}
	data, _, _ := unstructured.NestedStringMap(o.Object, "data")
	for name, val := range data {
		if part[name], err = base64.StdEncoding.DecodeString(val); err != nil {
			return false, fmt.Sprintf("%s in it is no base64", name), nil
		}
	}
	now := i.cfg.Now()
	_, leaf, own := pki.DriverConfigPEM(part["ca.crt"], part["tls.crt"], part["tls.key"])
	if own != nil {
		return false, "the one there cannot be used (" + own.Error() + ")", nil
	}
	if left := leaf.NotAfter.Sub(now); left < soonOver {
		return false, "the one there ends at " + leaf.NotAfter.UTC().Format(time.RFC3339), nil
	}
	if _, _, err := pki.DriverConfigPEM(i.cfg.CA, part["tls.crt"], part["tls.key"]); err != nil {
		return false, "", refusal("OtherCluster", "",
			"Secret "+Secret+" holds a driver certificate of another CA, valid until "+
				leaf.NotAfter.UTC().Format(time.RFC3339),
			"the kubeconfig of the cluster whose etcd this is; where it is, delete that Secret")
	}
	return true, "as it was, its certificate is valid until " + leaf.NotAfter.UTC().Format(time.RFC3339), nil
}

func (i *Installer) newSecret(ctx context.Context) (*unstructured.Unstructured, error) {
	key, csr, err := pki.NewDriverRequest(wire.OperatorName)
	if err != nil {
		return nil, err
	}
	cert, err := i.cfg.Sign(ctx, csr)
	if err != nil {
		return nil, err
	}
	if _, _, err := pki.DriverConfigPEM(i.cfg.CA, cert, key); err != nil {
		return nil, fmt.Errorf("what the agent signed cannot be used: %w", err)
	}
	return DriverSecret(i.cfg.CA, cert, key), nil
}

// DriverSecret is the Secret from which the operator takes its identity. All three are PEM.
func DriverSecret(ca, cert, key []byte) *unstructured.Unstructured {
	o := object("v1", "Secret", Namespace, Secret)
	o.Object["type"] = "Opaque"
	b64 := base64.StdEncoding.EncodeToString
	o.Object["data"] = map[string]any{"ca.crt": b64(ca), "tls.crt": b64(cert), "tls.key": b64(key)}
	return o
}
