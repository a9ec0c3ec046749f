package driver

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Survey looks once and judges what was seen against want, doing nothing: the
// view's State is what Decide and Wanted speak of. Without nodes want is the
// stored spec. A *RefusedError comes together with the view: want contradicts
// what an agent says, and the view is judged against the stored spec.
func (d *Driver) Survey(ctx context.Context, want wire.Spec) (*View, error) {
	v, err := d.look(ctx, &want, nil)
	if err != nil {
		return nil, err
	}
	full, err := d.completeFrom(v, want)
	if err != nil || len(full.Nodes) == 0 {
		full = v.Spec
	}
	v.order(full)
	d.fill(v, full, nil)
	v.wanted = full
	return v, err
}

// Wanted is the spec that the view was judged against; nil where there was none.
func (v *View) Wanted() *wire.Spec { return v.wanted }

// complete looks once and fills want from the stored spec and the agents' own
// identities.
func (d *Driver) complete(ctx context.Context, want wire.Spec) (*wire.Spec, error) {
	v, err := d.look(ctx, &want, nil)
	if err != nil {
		return nil, err
	}
	if err := checkTarget(want, v.Spec); err != nil {
		return nil, err
	}
	return d.completeFrom(v, want)
}

// ErrNoTarget is the error of Run and Plan for a spec that does not say what the cluster is to
// consist of.
var ErrNoTarget = errors.New("the spec's Target must be wire.TargetMembers or wire.TargetSeed")

// checkTarget lets a wish leave its target out only where the stored one cannot surprise. Beside a
// seed, named nodes would get no members, and the run would end as done.
func checkTarget(want wire.Spec, stored *wire.Spec) error {
	switch want.Target {
	case wire.TargetMembers, wire.TargetSeed:
		return nil
	case "":
		if stored != nil && (stored.Target == wire.TargetMembers || len(want.Nodes) == 0) {
			return nil
		}
	}
	return fmt.Errorf("%w, and is %q", ErrNoTarget, want.Target)
}

// completeFrom fills want: ports, settings and binary are the cluster's,
// addresses the node's own word, or as last stored where its agent is silent.
// The source stays on record where want names none.
func (d *Driver) completeFrom(v *View, want wire.Spec) (*wire.Spec, error) {
	out := want.Clone()
	out.V, out.Ports = wire.V, d.ports
	if v.Spec != nil {
		out = want.Over(*v.Spec)
	}
	nodes := out.Nodes
	out.Nodes = nil
	for _, n := range nodes {
		nv := v.Node(n.Name)
		switch {
		case nv != nil && nv.Obs != nil && n.Address != "" && !nv.Ref.IsAt(n.Address):
			return nil, &RefusedError{[]pivot.Refusal{{Name: "AddressDiffers", Step: pivot.WriteSpec, Node: n.Name,
				Found: fmt.Sprintf("the command has %s, and its agent says that it is at %s", n.Address,
					nv.Ref.Address),
				Want: fmt.Sprintf("%s=%s, or the name of the node at %s", n.Name, nv.Ref.Address, n.Address)}}}
		case nv != nil && nv.Obs != nil:
			uid := n.UID
			n = nv.Ref
			n.UID = uid
			if old, ok := storedNode(v, n.Name); ok && uid == "" {
				n.UID = old.UID
			}
		case v.Spec != nil:
			if old, ok := v.Spec.Node(n.Name); ok && old.IsAt(n.Address) {
				n = old
			}
		}
		out.Nodes = append(out.Nodes, n)
	}
	out.Leaving = leaving(v, out)
	return &out, nil
}

func storedNode(v *View, name string) (wire.NodeRef, bool) {
	if v.Spec == nil {
		return wire.NodeRef{}, false
	}
	return v.Spec.Node(name)
}

// leaving are the nodes whose members are to go, and of which something is left:
// those of the wish, with what is known of their addresses, and those on record.
// A node that is wanted (again) leaves only what was lost with its predecessor.
func leaving(v *View, out wire.Spec) []wire.Leaving {
	var keep []wire.Leaving
	for _, l := range out.Leaving {
		if _, wanted := out.Node(l.Name); wanted && l.Lost == "" || !somethingLeft(v, l) {
			continue
		}
		if old, ok := storedNode(v, l.Name); ok && l.Address == "" {
			l.NodeRef = old
		}
		if nv := v.Node(l.Name); nv != nil && l.Address == "" {
			l.NodeRef = nv.Ref
		}
		keep = append(keep, l)
	}
	return keep
}

// somethingLeft: a member in the list, a process, or a directory; where no list is
// known nobody can say. Of a node that is wanted too, only what its agent does not
// know of: that is what its predecessor left.
func somethingLeft(v *View, l wire.Leaving) bool {
	if v.Members == nil {
		return true
	}
	for _, m := range v.State.Members {
		if m.Node != l.Name || m.Slot != pivot.MemberSlot {
			continue
		}
		n := v.State.Node(l.Name)
		if !v.State.Want.Has(l.Name) || n == nil || n.Agent != pivot.Answers || n.Member.Assigned != m.ID &&
			n.Member.ID != m.ID {
			return true
		}
	}
	nv := v.Node(l.Name)
	if nv == nil || nv.Obs == nil || v.State.Want.Has(l.Name) {
		return false
	}
	sl := nv.Obs.SlotOf(wire.SlotMember)
	return sl != nil && (sl.Process.State != wire.ProcDown || sl.Wanted || sl.Class != wire.ClassAbsent &&
		sl.Class != wire.ClassEmpty && sl.Class != wire.ClassForeign)
}
