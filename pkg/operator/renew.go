package operator

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Times of renewal: at half of a day, and at once where somebody put a
// certificate that lives longer than a day into the Secret.
const (
	renewBefore = pki.DriverLife / 2
	longLife    = pki.DriverLife + 2*pki.Backdate
	renewAgain  = time.Minute // after a try that failed
	// Where no node has the CA's key a person renews, who needs to hear of it weeks before.
	keylessAgain = time.Hour
	keylessWarn  = 30 * 24 * time.Hour
)

// due says whether the identity in use is to be renewed now.
func (o *Operator) due(id identity) bool {
	now := o.cfg.Now()
	if o.cfg.CertDir != "" || id.leaf == nil || now.Before(o.renewNot) {
		return false
	}
	return id.leaf.NotAfter.Sub(now) < renewBefore || id.leaf.NotAfter.Sub(id.leaf.NotBefore) > longLife
}

// renew has an agent sign a key made here and replaces the Secret's certificate,
// key and all. The old one stays good until then, so a failure is tried again.
func (o *Operator) renew(ctx context.Context, w *world) {
	if !o.due(w.id) {
		return
	}
	if err := o.renewOnce(ctx, w); err != nil {
		again, warn := afterFailure(err, w.id.leaf.NotAfter.Sub(o.cfg.Now()))
		if pki.NobodySigns(err) {
			err = fmt.Errorf("the operator's certificate ends on %s, and no agent has the CA's key; "+
				"follow docs/runbooks/company-ca.md, or ca-key.md there if the key is lost",
				w.id.leaf.NotAfter.UTC().Format(time.RFC3339))
		}
		o.renewNot = o.cfg.Now().Add(again)
		o.log.Warn("driver certificate not renewed", "expires", w.id.leaf.NotAfter, "error", err)
		if warn && len(w.clusters) > 0 {
			o.events.event(&w.clusters[0], "", corev1.EventTypeWarning, "CertificateNotRenewed", err.Error())
		}
		return
	}
	o.log.Info("driver certificate renewed", "secret", o.cfg.Secret)
}

// afterFailure says when to try again, and whether to warn by an event. left is what remains of the
// certificate's life.
func afterFailure(err error, left time.Duration) (again time.Duration, warn bool) {
	if pki.NobodySigns(err) && left > renewBefore/2 {
		return keylessAgain, left < keylessWarn
	}
	return renewAgain, left < renewBefore/2
}

func (o *Operator) renewOnce(ctx context.Context, w *world) error {
	ctx, cancel := context.WithTimeout(ctx, 2*apiTimeout)
	defer cancel()
	key, csr, err := pki.NewDriverRequest(wire.OperatorName)
	if err != nil {
		return err
	}
	cert, err := o.signed(ctx, w.id, csr)
	if err != nil {
		return err
	}
	var s corev1.Secret
	if err := o.api.Get(ctx, types.NamespacedName{Namespace: o.cfg.Namespace, Name: o.cfg.Secret}, &s); err != nil {
		return err
	}
	if _, _, err := pki.DriverConfigPEM(s.Data["ca.crt"], cert, key); err != nil {
		return fmt.Errorf("what the agent signed cannot be used: %w", err)
	}
	o.unsaved.Store(&unsaved{s.Data["tls.crt"], cert, key})
	return o.save(ctx)
}

// signed asks the agents of every object one after the other; not every node
// has the CA's key.
func (o *Operator) signed(ctx context.Context, id identity, csr []byte) ([]byte, error) {
	var errs []error
	for _, e := range o.engines {
		if e.stored == nil {
			continue
		}
		c := agentclient.NewClient(id.tls, e.ports.Agent)
		defer c.Close()
		for _, n := range e.stored.Known() {
			cert, err := c.CertDriver(ctx, n.Address, csr)
			if err == nil {
				return cert, nil
			}
			errs = append(errs, fmt.Errorf("%s: %w", n.Name, err))
		}
	}
	if len(errs) == 0 {
		return nil, errors.New("no agent is known yet")
	}
	return nil, errors.Join(errs...)
}
