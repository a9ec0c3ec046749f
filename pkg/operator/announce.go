package operator

import (
	"context"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// audience are the agents that hear what hinders the operator, and the certificate for calling them.
type audience struct {
	id        identity
	addresses []string
}

// announce tells the log, the metrics and the agents what hinders the operator, until ctx ends. It is no part of
// a turn, since an operator that cannot read the API or does not lead has none.
func (o *Operator) announce(ctx context.Context) {
	var told wire.Hindrance
	for tick := time.Tick(wire.HindranceLife / 5); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		_ = o.save(ctx) // the next leader needs it; a failure is a hindrance
		h := o.hindrances.worst()
		gauge(o.works(), h)
		switch {
		case h == nil && told.Reason != "":
			o.log.Info("the operator is no longer hindered", "reason", told.Reason)
			told = wire.Hindrance{}
		case h != nil:
			if h.Reason != told.Reason || webhookIn(h.Text) != webhookIn(told.Text) {
				o.log.Warn("the operator is hindered", "reason", h.Reason, "what", h.Text)
			}
			told = *h
			o.tellAgents(ctx, told)
		}
	}
}

// tellAgents calls with an expired certificate too: the agents note whom they turn away.
func (o *Operator) tellAgents(ctx context.Context, h wire.Hindrance) {
	to := o.findAudience(ctx)
	if to.id.tls == nil {
		return
	}
	c := agentclient.NewClient(to.id.tls, o.cfg.AgentPort)
	defer c.Close()
	var wg sync.WaitGroup
	for _, a := range to.addresses {
		wg.Go(func() { // one agent that hears it is enough, and those of the first release do not know the call
			_, _ = agentclient.Call(ctx, c, a, wire.RPCHindrance, wire.HindranceRequest{Hindrance: h})
		})
	}
	wg.Wait()
}

// findAudience takes what the last turn knew, and adds what the API says now.
func (o *Operator) findAudience(ctx context.Context) (out audience) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	if last := o.audience.Load(); last != nil {
		out = audience{last.id, slices.Clone(last.addresses)}
	}
	if id, _ := o.identity(ctx); id.tls != nil {
		out.id = id
	}
	var nodes corev1.NodeList
	if o.api.List(ctx, &nodes, client.MatchingLabelsSelector{Selector: selector(&v1alpha1.EtcdClusterSpec{})}) == nil {
		for i := range nodes.Items {
			out.addresses = append(out.addresses, internalIPs(&nodes.Items[i])...)
		}
	}
	slices.Sort(out.addresses)
	out.addresses = slices.Compact(out.addresses)
	return out
}

// keepAudience notes the agents of a turn for the time when the API says nothing.
func (o *Operator) keepAudience(id identity) {
	a := audience{id: id}
	for _, e := range o.engines {
		for _, n := range e.refs {
			a.addresses = append(a.addresses, n.Address)
		}
	}
	o.audience.Store(&a)
}
