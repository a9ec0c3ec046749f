package admission

import (
	"context"
	"fmt"
	"net/url"
	"slices"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/state"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// CA returns the CA's certificate to anybody: it is no secret. The caller compares it with a hash
// that it got in another way before it sends anything.
func (o *Office) CA(context.Context, url.Values) (wire.JoinCAReply, error) {
	ca, err := pki.CACert(o.Identity.PKIDir)
	return wire.JoinCAReply{V: wire.V, CACert: ca}, err
}

// Join signs the certificates of a further node, once for each token. It records that the token
// is used before it answers. The same request may come again, because an answer can be lost.
// The caller can be anybody, so the token is checked before anything is told or costs time.
func (o *Office) Join(ctx context.Context, in wire.JoinRequest) (wire.JoinReply, error) {
	out := wire.JoinReply{Reply: wire.Done()}
	o.mu.Lock()
	defer o.mu.Unlock()
	ts, err := o.tokens()
	if err != nil {
		return out, err
	}
	i, err := o.goodToken(ts, in)
	if err != nil {
		return out, err
	}
	nodes, err := o.mayJoin(ctx, in.Node)
	if err != nil {
		return out, err
	}
	if in.Kept != nil {
		if err := o.mayKeep(ctx, in.Node, *in.Kept); err != nil {
			return out, err
		}
		out.Listed = true
	}
	p := pki.Params{PKIDir: o.Identity.PKIDir, Node: in.Node, Hostname: in.Hostname,
		ProxyAddresses: pki.ProxyAddresses(append(nodes, in.Node)),
		DialAddresses:  in.DialAddresses, ExtraSANs: in.ExtraSANs, Now: o.Now}
	if out.Certs, err = pki.SignRequests(p, in.CSRs); err != nil {
		return out, wire.BadRequest{Err: err}
	}
	if out.CACert, err = pki.CACert(o.Identity.PKIDir); err != nil {
		return out, err
	}
	out.CAKeyDeclined = !ts[i].WithCAKey
	if ts[i].WithCAKey {
		if out.CAKey, err = pki.CAKey(o.Identity.PKIDir); err != nil {
			return out, err
		}
	}
	ts[i].Used, ts[i].UsedBy, ts[i].Request = o.Now().UTC(), &in.Node, hashOf(in.Token, in.ID)
	// without them its proxy waits for a driver
	if t, found, err := state.ReadTargets(o.Identity); err == nil && found {
		out.Targets = &t
	}
	if err := o.writeTokens(ts); err != nil {
		return wire.JoinReply{}, err
	}
	out.Ports, out.Nodes = o.Identity.Ports, nodes
	o.Log.Info("certificates given to a further node", "node", in.Node.Name, "address", in.Node.Address, "token",
		ts[i].ID)
	err = o.Journal.Append(wire.JournalEntry{Step: "SignNode", By: "agent", Outcome: "ok", Why: "token " + ts[i].ID,
		Evidence: fmt.Sprintf("%s at %s; with the CA's key: %t", in.Node.Name, in.Node.Address, ts[i].WithCAKey)})
	return out, err
}

// goodToken finds the token of a request. A caller that does not know the secret learns nothing.
func (o *Office) goodToken(ts []tokenRecord, in wire.JoinRequest) (int, error) {
	i := -1
	if wire.IsToken(in.Token) {
		i = slices.IndexFunc(ts, func(t tokenRecord) bool { return same(t.Hash, hashOf(in.Token)) })
	}
	again := "a new one (`bootstrap token create` on " + o.Identity.Node.Name + ")"
	switch {
	case i < 0:
		return i, o.Identity.Refusal("TokenUnknown", "no such token on this node",
			"one that was made on this very node and not deleted", "")
	case !ts[i].Used.IsZero() && !same(ts[i].Request, hashOf(in.Token, in.ID)):
		return i, o.Identity.Refusal("TokenUsed", fmt.Sprintf("token %s, with which node %s joined on %s", ts[i].ID,
			ts[i].UsedBy.Name, wire.Now(ts[i].Used)), again+": a token is good for one node", "")
	case !o.Now().Before(ts[i].Expires):
		return i, o.Identity.Refusal("TokenExpired", fmt.Sprintf("token %s, good until %s; here it is %s", ts[i].ID,
			wire.Now(ts[i].Expires), wire.Now(o.Now())), again, "")
	}
	return i, nil
}

// mayJoin refuses a node that could not become a member, before its token is used: because
// another node has its name or address, or because nobody could add a member now. It returns the
// nodes that are known.
func (o *Office) mayJoin(ctx context.Context, n wire.NodeRef) ([]wire.NodeRef, error) {
	for _, err := range []error{config.NodeName(n.Name), config.Address(n.Address)} {
		if err != nil {
			return nil, wire.BadRequest{Err: err}
		}
	}
	if err := o.canSign(); err != nil {
		return nil, err
	}
	nodes := []wire.NodeRef{o.Identity.Node}
	if _, spec, _ := o.State.View(); spec != nil {
		for _, k := range spec.Known() {
			if k.Name != o.Identity.Node.Name {
				nodes = append(nodes, k)
			}
		}
	}
	if r := wire.NodeTaken(nodes, n); r != nil {
		return nil, r
	}
	if why := o.NoQuorum(ctx); why != "" {
		return nil, o.Identity.Refusal("NoQuorum", why,
			"an etcd that takes writes, or nobody could add the node; the token stays good (`bootstrap status`, and "+
				"`bootstrap recover` where quorum is lost)", "I2")
	}
	return nodes, nil
}
