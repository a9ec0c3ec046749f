package admission

import (
	"context"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/metric"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// HandOverKey sends the CA's key to another node. Any driver may ask for that, because the key goes
// only to a server that shows an agent's certificate.
func (o *Office) HandOverKey(ctx context.Context, in wire.HandOverRequest) (wire.Reply, error) {
	key, err := pki.CAKey(o.Identity.PKIDir)
	if err != nil {
		return wire.Done(), err
	}
	to, err := o.GiveKey(ctx, in.To, wire.CAKeyRequest{Key: key})
	if err != nil {
		return wire.Done(), err
	}
	return o.noted(ctx, "HandOverCAKey", "to "+to)
}

// TakeKey stores the CA's key that another node sends.
func (o *Office) TakeKey(ctx context.Context, in wire.CAKeyRequest) (wire.Reply, error) {
	if err := pki.TakeCAKey(o.Identity, in); err != nil {
		return wire.Done(), err
	}
	return o.noted(ctx, "TakeCAKey", "")
}

// Trust adds the CA that another node has made. A node that was removed must not get back in that way.
func (o *Office) Trust(ctx context.Context, in wire.TrustRequest) (wire.Reply, error) {
	if err := o.belongs(o.Caller(ctx)); err != nil {
		return wire.Done(), err
	}
	if err := pki.Trust(o.Identity.PKIDir, in.Cert); err != nil {
		return wire.Done(), err
	}
	return o.noted(ctx, "TrustCA", "")
}

func (o *Office) noted(ctx context.Context, step, evidence string) (wire.Reply, error) {
	return wire.Done(), o.Journal.Append(wire.JournalEntry{Step: step, By: "agent", Outcome: "ok",
		Why: "asked by " + o.Caller(ctx), Evidence: evidence})
}

// Metrics has no figure under a company's CA, so that an alert on the sum stays quiet there.
func (o *Office) Metrics(add metric.Add) {
	if s := pki.KeyState(o.Identity); s != "" && s != wire.CAKeyExternal {
		add("etcd_selfhost_ca_key_held", metric.Flag(s.Has()))
	}
}
