package driver

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

func caKeyOf(s wire.CAKeyState) pivot.CAKey {
	switch {
	case s.Has():
		return pivot.HasKey
	case s.Takes():
		return pivot.TakesKey
	case s == wire.CAKeyDeclined:
		return pivot.DeclinesKey
	}
	return ""
}

// CAKey is what the node has of the CA's key, empty if that is not known.
func (n NodeView) CAKey() wire.CAKeyState {
	if n.Obs == nil {
		return ""
	}
	return n.Obs.CAKey
}

// Belongs reports whether a node is wanted or still has a member.
func (v *View) Belongs(node string) bool {
	return v.State.Want.Has(node) ||
		slices.ContainsFunc(v.State.Members, func(m pivot.Member) bool { return m.Node == node })
}

// CAKeyTakers are the wanted nodes that lack the CA's key and may be given it.
func (v *View) CAKeyTakers() (out []wire.NodeRef) {
	for _, n := range v.Nodes {
		if n.CAKey().Takes() && v.State.Want.Has(n.Ref.Name) {
			out = append(out, n.Ref)
		}
	}
	return out
}

func (d *Driver) handOverCAKey(ctx context.Context, v *View, from string) error {
	_, err := agentclient.Call(ctx, d.client, d.addr(v, from), wire.RPCCAHandOver,
		wire.HandOverRequest{To: v.CAKeyTakers()})
	return err
}

// The reasons of a CAKeyVerdict.
const (
	ReasonCAKeyHeld    = "CAKeyHeld"
	ReasonCAElsewhere  = "CAElsewhere"
	ReasonOneCAKey     = "OneCAKey"
	ReasonCAKeyLost    = "CAKeyLost"
	ReasonNewCAUnused  = "NewCAUnused"
	ReasonCAKeyUnknown = "CAKeyUnknown"
)

// CAKeyVerdict says whether certificates can still be signed after the loss of a node.
type CAKeyVerdict struct {
	// Status is True, False or Unknown.
	Status, Reason, Text string
}

// CAKeySafe judges who has the CA's key.
func (v *View) CAKeySafe() CAKeyVerdict {
	by, all := map[wire.CAKeyState][]string{}, 0
	for _, n := range v.Nodes {
		if v.Belongs(n.Ref.Name) {
			by[n.CAKey()], all = append(by[n.CAKey()], n.Ref.Name), all+1
		}
	}
	list := func(s wire.CAKeyState) string { return strings.Join(by[s], ", ") }
	held, unknown, external := len(by[wire.CAKeyHeld]), len(by[""]), len(by[wire.CAKeyExternal])
	switch {
	case unknown == all:
		return CAKeyVerdict{"Unknown", ReasonCAKeyUnknown, "no agent says whether it has the CA's key"}
	case len(by[wire.CAKeyNew]) > 0:
		return CAKeyVerdict{"False", ReasonNewCAUnused, "the key of a new CA is on " + list(wire.CAKeyNew) +
			"; when every node has been restarted, run `bootstrap pki renew` there"}
	case held >= min(2, all):
		return CAKeyVerdict{"True", ReasonCAKeyHeld, "the CA's key is on " + list(wire.CAKeyHeld)}
	case external+unknown == all:
		return CAKeyVerdict{"True", ReasonCAElsewhere, "a CA outside of the cluster signs the certificates"}
	case unknown > 0:
		return CAKeyVerdict{"Unknown", ReasonCAKeyUnknown, fmt.Sprintf("it is not known whether the CA's key is on "+
			"%s; of the other nodes, %s has it", list(""), cmp.Or(list(wire.CAKeyHeld), "none"))}
	case held == 0:
		return CAKeyVerdict{"False", ReasonCAKeyLost, "no node has the CA's key, so no node can join and no " +
			"certificate is renewed; put a copy of ca.key beside ca.crt on any node, or run `bootstrap pki new-ca`"}
	}
	share := "bootstrap pki share-key"
	if declined := by[wire.CAKeyDeclined]; len(declined) == all-1 {
		share += " " + declined[0]
	}
	return CAKeyVerdict{"False", ReasonOneCAKey, fmt.Sprintf("only %s has the CA's key; run `%s` there",
		list(wire.CAKeyHeld), share)}
}
