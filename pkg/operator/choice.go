package operator

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// maxMembers is where more members only cost: a write waits for more of them.
const maxMembers = 7

// choice is which nodes an object asks for.
type choice struct {
	nodes   []wire.NodeRef // in order; the first are those that the stored spec names
	leaving []wire.Leaving
	spares  []string // match and are not chosen
	usable  int      // how many of the spares could get a member
	// odd says of each node that is passed over, or whose Node does not fit its member, what is wrong with it.
	odd []string
	// asks: the choice depends on what the agents of nodes without a member say.
	asks bool
	// refusal: the object asks for what cannot be chosen.
	refusal *Refusal
	// short: fewer nodes than asked for; what is lost is let go all the same.
	short *Refusal
}

// choose picks the nodes of an object. The number of members grows by itself and never shrinks by itself: a voter
// goes only if it is lost, if the object has a smaller size, or if another node takes its place.
func choose(spec *v1alpha1.EtcdClusterSpec, nodes []corev1.Node, k known) choice {
	all := k.places(candidates(spec, nodes, k.nodes()))
	size := wantedSize(spec, all.count(stays, joins), len(k.nodes()))
	c := choice{nodes: pick(k, all, reachable(k, all, size))}
	c.leaving = leaving(k, all, c.nodes)
	c.asks = all.count(stays) < wantedSize(spec, all.count(stays, joins, passedOver), len(k.nodes()))
	for _, p := range all {
		chosen := named(c.nodes, p.ref.Name) >= 0
		if p.node != nil && !chosen {
			c.spares = append(c.spares, p.ref.Name)
		}
		if p.standing == joins && !chosen {
			c.usable++
		}
		if p.why != "" && (chosen || p.standing == passedOver && p.node != nil) {
			c.odd = append(c.odd, p.says(spec))
		}
	}
	have := all.count(stays, joins)
	if have == 0 || have < size && (spec.Size != nil || have < len(c.nodes)) {
		c.short = &Refusal{Name: ReasonNotEnoughNodes, Want: plural(max(size, 1), "node"),
			Found: strings.Join(append([]string{plural(have, "usable node") + " " + described(spec)}, c.odd...), "; ")}
	}
	if c.short != nil && (k.stored == nil || len(c.nodes) == 0) {
		return choice{refusal: cmp.Or(all.withoutAddress(), c.short), asks: true}
	}
	return c
}

// wantedSize is what the object says. Otherwise it is the largest odd number of the usable nodes, and never less
// than the agents store.
func wantedSize(spec *v1alpha1.EtcdClusterSpec, usable, stored int) int {
	if spec.Size != nil {
		return int(*spec.Size)
	}
	return max(largestOdd(usable), stored)
}

func largestOdd(n int) int { return max(0, min(n-1+n%2, maxMembers)) }

// reachable is how much of a size the nodes allow. It is no growth to an even number, which would tolerate no more
// failures and have one more member that can fail.
func reachable(k known, all places, size int) int {
	n, voters := all.count(stays, joins, held, heldBack), 0
	if n >= size {
		return size
	}
	for _, p := range all {
		if p.standing != lost && k.votes(p.ref.Name) {
			voters++
		}
	}
	return max(largestOdd(n), min(n, voters, len(k.nodes())))
}

// pick takes n nodes by their standing, and leaves them in the order of all.
func pick(k known, all places, n int) []wire.NodeRef {
	var picked []wire.NodeRef
	for _, s := range []standing{stays, joins, held, heldBack} {
		refs, zones := all.of(s)
		if room := n - len(picked); s == joins {
			picked = append(picked, refs[:min(room, len(refs))]...)
		} else {
			picked = append(picked, drop(k, refs, zones, room)...)
		}
	}
	slices.SortFunc(picked, func(a, b wire.NodeRef) int { return all.index(a.Name) - all.index(b.Name) })
	return picked
}

// leaving are the nodes that the agents' spec names and that this choice does not, each with the reason for which
// it counts as lost, if it does.
func leaving(k known, all places, chosen []wire.NodeRef) (out []wire.Leaving) {
	for _, old := range k.recorded() {
		p := all[all.index(old.Name)]
		switch heir := slices.IndexFunc(chosen, func(r wire.NodeRef) bool { return r.Address == old.Address }); {
		case named(chosen, old.Name) >= 0:
			if old.UID != "" && p.ref.UID != "" && old.UID != p.ref.UID {
				out = append(out, wire.Leaving{NodeRef: old, Lost: "its Node was deleted and made anew"})
			}
		case named(k.nodes(), old.Name) < 0 && !k.votes(old.Name) && k.agent(old.Name) != nil:
			out = append(out, k.leaves(old.Name)) // only its directory is left
		case p.standing == lost && heir >= 0: // a look finds the old member by its address, under the new name
			out = append(out, wire.Leaving{NodeRef: chosen[heir], Lost: "a new machine has the address of " + old.Name})
		case p.standing == lost:
			out = append(out, wire.Leaving{NodeRef: old, Lost: p.why})
		case p.standing == passedOver: // nothing is to wait for its agent
			out = append(out, wire.Leaving{NodeRef: old, Lost: "it has no vote, and cannot get one"})
		default:
			out = append(out, wire.Leaving{NodeRef: old})
		}
	}
	return out
}

// named is the place of a node among refs, -1 where it is not one of them.
func named(refs []wire.NodeRef, name string) int {
	return slices.IndexFunc(refs, func(r wire.NodeRef) bool { return r.Name == name })
}

// same says that the agents would be asked for the same.
func (c choice) same(o choice) bool {
	return wire.Spec{Nodes: c.nodes, Leaving: c.leaving}.Same(wire.Spec{Nodes: o.nodes, Leaving: o.leaving})
}
