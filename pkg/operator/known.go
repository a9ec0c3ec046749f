package operator

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// zoneLabel is Kubernetes' own (k8s.io/api/core/v1, LabelTopologyZone).
const zoneLabel = corev1.LabelTopologyZone

// lagMatters is how many entries behind make a member a worse copy than another;
// less is noise (the planner's bound of being in sync, I7).
const lagMatters = 1000

// known is what a choice rests on besides the object and its nodes.
type known struct {
	stored *wire.Spec   // what the agents store; nil before it is known
	view   *driver.View // the last look; nil before the first
	// exists says whether the API has a Node of that name.
	exists func(name string) pivot.Tri
	// silent are nodes that count as lost by the object's replacement policy, and why.
	silent map[string]string
	// seen are nodes whose Node this process has seen in this epoch. The stored UIDs say the same of earlier ones.
	seen   map[string]bool
	sights map[string]sight
}

// nodes of the stored spec.
func (k known) nodes() []wire.NodeRef {
	if k.stored == nil {
		return nil
	}
	return k.stored.Nodes
}

// member of a node's member slot in the last look, nil where none is known.
func (k known) member(node string) *pivot.Member {
	if k.view == nil {
		return nil
	}
	return k.view.State.MemberOn(node, pivot.MemberSlot)
}

// recorded are the nodes of the stored spec and then those that leave, each name once.
func (k known) recorded() (out []wire.NodeRef) {
	if k.stored == nil {
		return nil
	}
	for _, n := range k.stored.Known() {
		if named(out, n.Name) < 0 {
			out = append(out, n)
		}
	}
	return out
}

// leaves is the record of a node that is on record and not wanted.
func (k known) leaves(node string) wire.Leaving {
	return k.stored.Leaving[slices.IndexFunc(k.stored.Leaving, func(l wire.Leaving) bool { return l.Name == node })]
}

// agent is what a node's agent said in the last look, nil if it was silent.
func (k known) agent(node string) *wire.Observation {
	if k.view == nil || k.view.Node(node) == nil {
		return nil
	}
	return k.view.Node(node).Obs
}

func (k known) listKnown() bool { return k.view != nil && k.view.State.ListKnown }

// votes says that a node has a voter. Without a member list, every node of the stored spec may have one.
func (k known) votes(node string) bool {
	if !k.listKnown() {
		return named(k.recorded(), node) >= 0
	}
	return slices.ContainsFunc(k.view.State.Voters(), func(m pivot.Member) bool { return m.Node == node })
}

// lives says that a node's member serves, or that its agent has data to start it from. Without a member list
// nothing is concluded.
func (k known) lives(node string) bool {
	if !k.listKnown() {
		return true
	}
	if obs := k.agent(node); obs != nil {
		return slices.ContainsFunc(obs.Slots, func(sl wire.SlotStatus) bool {
			return sl.Class == wire.ClassRunning || sl.Class == wire.ClassWhole || sl.Class == wire.ClassUnknown
		})
	}
	return serves(k.view, node)
}

// serves says that a node's member serves, by the word of its agent or of any proxy.
func serves(v *driver.View, node string) bool {
	m := v.State.MemberOn(node, pivot.MemberSlot)
	return m != nil && (m.Serves == pivot.Yes || v.Admitted(wire.ID(m.ID)))
}

// drop takes nodes out until size are left: the one with the fewest failures
// tolerated without it goes first, that is who does not serve, then who lags most,
// then one that shares its zone with most others, never the leader before an equal.
func drop(k known, refs []wire.NodeRef, zones map[string]string, size int) []wire.NodeRef {
	refs = slices.Clone(refs)
	for len(refs) > size {
		share := map[string]int{}
		for _, r := range refs {
			share[zones[r.Name]]++
		}
		worst, most := 0, -1
		for i, r := range refs {
			if c := cost(k, r.Name, share[zones[r.Name]]); c >= most { // of equals the last
				worst, most = i, c
			}
		}
		refs = slices.Delete(refs, worst, worst+1)
	}
	return refs
}

// cost of keeping a node: what its going would improve, or not harm.
func cost(k known, name string, share int) int {
	m := k.member(name)
	switch {
	case m == nil:
		return 1 << 20 // no member yet: nothing to lose
	case m.Serves != pivot.Yes:
		return 1 << 18
	}
	c := share * 2
	if m.AtIndex == pivot.Yes && m.Lag > lagMatters || m.AtIndex == pivot.No {
		c += 1 << 16
	}
	if m.ID != k.view.State.Leader {
		c++
	}
	return c
}
