package driver

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/url"
	"slices"
	"sync"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// PeerUnreachable is the refusal, and the reason of a condition, for a [BrokenLink].
const PeerUnreachable = "PeerUnreachable"

// BrokenLink is a peer port on which somebody listens, and which another node does not reach.
type BrokenLink struct {
	From, To string // nodes
	Address  string
	Why      string
}

func (l BrokenLink) String() string {
	return fmt.Sprintf("%s does not reach %s at %s: %s", l.From, l.To, l.Address, l.Why)
}

// peer is a member, or the place of one that is to join.
type peer struct {
	node  *NodeView
	slot  wire.Slot
	joins bool
}

// peers are those whose agents answer. One that leaves is left out unless it leads, so that a node behind a
// firewall can be replaced.
func (v *View) peers() (out []peer) {
	s, wanted := &v.State, wire.SlotMember
	if s.Want.Target == pivot.TargetSeed {
		wanted = wire.SlotSeed
	}
	for i := range v.Nodes {
		n := &v.Nodes[i]
		if n.Obs == nil {
			continue
		}
		for _, sl := range n.Obs.Slots {
			listed := s.MemberOn(n.Ref.Name, pivot.SlotName(sl.Slot)) != nil
			placed := sl.Slot == wanted && s.Want.Has(n.Ref.Name) &&
				(wanted == wire.SlotMember || s.Want.Nodes[0] == n.Ref.Name)
			switch {
			case s.Want.Leaves(n.Ref.Name) && (sl.MemberID != v.Leader || v.Leader == 0):
			case listens(&sl) && (listed || !s.ListKnown):
				out = append(out, peer{node: n, slot: sl.Slot})
			case s.ListKnown && placed && !listed:
				out = append(out, peer{node: n, slot: sl.Slot, joins: true})
			}
		}
	}
	return out
}

func listens(sl *wire.SlotStatus) bool {
	return sl != nil && (sl.Process.PeerUp || sl.Process.State == wire.ProcServing)
}

// BrokenLinks has the agents try each other's peer ports, those of members that are to join too. What could not
// be tried is not in the answer: an agent of the first release does not know the calls.
func (d *Driver) BrokenLinks(ctx context.Context, v *View) []BrokenLink {
	return d.brokenLinks(ctx, v.peers(), func(_, _ peer) bool { return true })
}

// brokenForJoining are the broken links of members that are to join. It takes two tries that say so.
func (d *Driver) brokenForJoining(ctx context.Context, peers []peer) []BrokenLink {
	joining := func(from, to peer) bool { return from.joins || to.joins }
	if d.brokenLinks(ctx, peers, joining) == nil {
		return nil
	}
	return d.brokenLinks(ctx, peers, joining)
}

// cannotJoin refuses a growth in which a new member and another one would not reach each other.
func (d *Driver) cannotJoin(ctx context.Context, v *View) (out []pivot.Refusal) {
	for _, l := range d.brokenForJoining(ctx, v.peers()) {
		out = append(out, pivot.Refusal{Name: PeerUnreachable, Step: pivot.RegisterLearner, Node: l.To,
			Found: l.String(), Want: "that connection, before a member is added"})
	}
	return out
}

func (d *Driver) brokenLinks(ctx context.Context, peers []peer, counts func(from, to peer) bool) []BrokenLink {
	found := make([][]BrokenLink, len(peers))
	var wg sync.WaitGroup
	for i, to := range peers {
		var from []wire.NodeRef
		for _, p := range peers {
			if p.node != to.node && counts(p, to) {
				from = append(from, p.node.Ref)
			}
		}
		if from != nil {
			wg.Go(func() { found[i] = d.linksTo(ctx, to, unique(from)) })
		}
	}
	wg.Wait()
	return slices.Concat(found...)
}

// linksTo counts a failure only if somebody listened from before the try until after it.
func (d *Driver) linksTo(ctx context.Context, to peer, from []wire.NodeRef) []BrokenLink {
	caller := rand.Text()
	standIn := func(end bool) bool {
		r, err := agentclient.Call(ctx, d.client, to.node.Ref.Address, wire.RPCStandIn,
			wire.StandInRequest{V: wire.V, Slot: to.slot, Caller: caller, End: end})
		return err == nil && r.Listens
	}
	if to.joins && !standIn(false) {
		return nil
	}
	broken := d.dial(ctx, to, from)
	if to.joins && standIn(true) || !to.joins && len(broken) > 0 && d.runsOn(ctx, to) {
		return broken
	}
	return nil
}

func (d *Driver) dial(ctx context.Context, to peer, from []wire.NodeRef) []BrokenLink {
	_, port, _ := d.ports.Of(to.slot)
	address, out := to.node.Ref.HostPort(port), make([]BrokenLink, len(from))
	var wg sync.WaitGroup
	for i, n := range from {
		wg.Go(func() {
			r, _ := agentclient.Call(ctx, d.client, n.Address, wire.RPCDial, url.Values{wire.ReachAddress: {address}})
			out[i] = BrokenLink{From: n.Name, To: to.node.Ref.Name, Address: address, Why: r.Failed[address]}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(out, func(l BrokenLink) bool { return l.Why == "" })
}

// runsOn says that the same process still listens.
func (d *Driver) runsOn(ctx context.Context, p peer) bool {
	o, err := d.client.Observe(ctx, p.node.Ref.Address)
	return err == nil && listens(o.SlotOf(p.slot)) &&
		o.SlotOf(p.slot).Process.PID == p.node.Obs.SlotOf(p.slot).Process.PID
}

func registers(step *pivot.Step) bool { return step != nil && step.Kind == pivot.RegisterLearner }
