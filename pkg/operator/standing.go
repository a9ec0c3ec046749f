package operator

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// standing is a node's claim to a member, the strongest first.
type standing int

const (
	stays      standing = iota // the agents' spec names it, and nobody has asked for another
	joins                      // it matches, and could get a member
	held                       // its Node is gone or does not match: it stays until another takes its place
	heldBack                   // it was to go and is still a voter: it stays if its successor fails
	passedOver                 // it has no vote, and cannot get one
	lost                       // its member will not come back
)

// What can be wrong with a Node.
const (
	noAddress   = "its Node has no InternalIP"
	nodeDeleted = "its Node was deleted"
	noMatch     = "its Node lacks a label, or is being deleted"
)

// place is a node that matches the object, or that the agents have on record.
type place struct {
	ref      wire.NodeRef
	node     *corev1.Node // nil if none matches
	standing standing
	why      string // what is wrong with it
}

// says is what a person reads about an odd node.
func (p place) says(spec *v1alpha1.EtcdClusterSpec) string {
	switch name := p.ref.Name; {
	case p.standing == passedOver:
		return name + " is passed over: " + p.why
	case p.why == noMatch:
		return fmt.Sprintf("%s keeps its member, though %s (%s)", name, p.why, labelCommand(spec, name))
	default:
		return name + " keeps its member, though " + p.why
	}
}

type places []place

func (ps places) index(name string) int {
	return slices.IndexFunc(ps, func(p place) bool { return p.ref.Name == name })
}

func (ps places) count(of ...standing) (n int) {
	for _, p := range ps {
		if slices.Contains(of, p.standing) {
			n++
		}
	}
	return n
}

func (ps places) of(s standing) (refs []wire.NodeRef, zones map[string]string) {
	zones = map[string]string{}
	for _, p := range ps {
		if p.standing != s {
			continue
		}
		if refs = append(refs, p.ref); p.node != nil {
			zones[p.ref.Name] = p.node.Labels[zoneLabel]
		}
	}
	return refs, zones
}

func (ps places) withoutAddress() *Refusal {
	if i := slices.IndexFunc(ps, func(p place) bool { return p.why == noAddress }); i >= 0 {
		return &Refusal{Name: ReasonNodeAddress, Node: ps[i].ref.Name, Found: noAddress,
			Want: "an address at which its agent is found"}
	}
	return nil
}

// places are the nodes on record in their order, and then the other matching ones.
func (k known) places(matching []corev1.Node) (out places) {
	for _, old := range k.recorded() {
		p := place{ref: old}
		if i := slices.IndexFunc(matching, func(n corev1.Node) bool { return n.Name == old.Name }); i >= 0 {
			p = k.withNode(old, &matching[i])
		} else {
			p.standing, p.why = k.withoutNode(old, matching)
		}
		switch {
		case k.silent[old.Name] != "":
			p.standing, p.why = lost, k.silent[old.Name]
		case named(k.nodes(), old.Name) < 0:
			p = k.onItsWayOut(p)
		case !k.votes(old.Name) && k.sights[old.Name].lasts:
			p.standing, p.why = passedOver, k.sights[old.Name].unfit
		}
		out = append(out, p)
	}
	for i := range matching {
		if out.index(matching[i].Name) < 0 {
			out = append(out, k.candidate(&matching[i]))
		}
	}
	return out
}

// candidate is a matching node without a member. Until the cluster is found, its address is all that counts.
func (k known) candidate(n *corev1.Node) place {
	p := place{ref: wire.NodeRef{Name: n.Name, UID: string(n.UID)}, node: n, standing: passedOver, why: noAddress}
	if ips, s := internalIPs(n), k.sights[n.Name]; len(ips) > 0 {
		if p.ref.Address, p.why = cmp.Or(s.address, ips[0]), s.unfit; p.why == "" {
			p.standing = joins
		}
	}
	return p
}

// withNode is a node on record whose Node matches. Its address is where its agent answers, whatever the Node says.
func (k known) withNode(old wire.NodeRef, n *corev1.Node) place {
	p, own := place{ref: wire.NodeRef{Name: old.Name, UID: old.UID}, node: n}, old
	if obs := k.agent(old.Name); obs != nil {
		own = obs.Identity.Node
	} else if found := k.sights[old.Name].address; found != "" && !lists(n, old) {
		own = wire.NodeRef{Address: found}
	}
	if p.ref.Address = own.Address; lists(n, own) {
		p.ref.UID = string(n.UID)
	} else { // it may be another machine's Node, so its UID is not taken
		p.why = "its Node does not have the InternalIP " + own.Address
	}
	return p
}

// withoutNode judges a node on record for which no Node matches. A missing Node counts as deleted only if that very
// one was seen in this epoch: a machine may never have had one, and restored data knows only the Nodes of its time.
func (k known) withoutNode(old wire.NodeRef, matching []corev1.Node) (standing, string) {
	switch k.exists(old.Name) {
	case pivot.Yes:
		return held, noMatch
	case pivot.Unknown:
		return stays, "its Node could not be read"
	}
	for i := range matching {
		if n := &matching[i]; lists(n, old) && k.candidate(n).standing != joins {
			return stays, "the Node at its address is named " + n.Name
		}
	}
	switch {
	case old.UID == "" && !k.seen[old.Name]:
		return stays, "it has no Node"
	case k.lives(old.Name):
		return held, nodeDeleted
	}
	return lost, nodeDeleted
}

// onItsWayOut judges a node that the agents record as leaving. What was declared lost stays so while it is silent.
func (k known) onItsWayOut(p place) place {
	name, l := p.ref.Name, k.leaves(p.ref.Name)
	switch {
	case !k.votes(name) && p.node != nil:
		return k.candidate(p.node)
	case l.Lost != "" && !k.lives(name):
		p.standing, p.why = lost, l.Lost
	case p.standing == lost:
	case !k.votes(name):
		p.standing = passedOver
	case p.standing == stays:
		p.standing = joins
	default:
		p.standing = heldBack
	}
	return p
}
