package operator

import (
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// machine runs all the time. Only its Node and its fitness for a new member change.
type machine struct {
	uid                     string // of its Node; empty without one
	unlabelled, unfit, vote bool
}

type plane struct {
	machines [6]machine
	spec     v1alpha1.EtcdClusterSpec
	stored   wire.Spec
}

func refOf(i int) wire.NodeRef {
	return wire.NodeRef{Name: fmt.Sprint("n", i), Address: fmt.Sprint("10.0.0.", i)}
}

func (p *plane) choose() choice {
	v := &driver.View{State: pivot.State{ListKnown: true}}
	k := known{stored: &p.stored, view: v, sights: map[string]sight{}, exists: func(name string) pivot.Tri {
		return map[bool]pivot.Tri{true: pivot.Yes, false: pivot.No}[p.machines[name[1]-'0'].uid != ""]
	}}
	var nodes []corev1.Node
	for i, m := range p.machines {
		ref := refOf(i)
		obs := &wire.Observation{Identity: wire.Identity{Node: ref}}
		v.Nodes = append(v.Nodes, driver.NodeView{Ref: ref, Obs: obs})
		if m.vote {
			obs.Slots = []wire.SlotStatus{{Class: wire.ClassRunning}}
			v.State.Members = append(v.State.Members, pivot.Member{ID: pivot.MemberID(i + 1), Node: ref.Name,
				Slot: pivot.MemberSlot, Role: pivot.Voter, Serves: pivot.Yes})
		} else if m.unfit {
			k.sights[ref.Name] = sight{unfit: "a port is taken", lasts: true}
		}
		if n := node(ref.Name, 1); m.uid != "" && !m.unlabelled {
			n.UID = types.UID(m.uid)
			nodes = append(nodes, n)
		}
	}
	return choose(&p.spec, nodes, k)
}

// step stores the choice and changes one voter, a new one first. It says whether anything was left to do.
func (p *plane) step() bool {
	c, was := p.choose(), p.stored
	p.stored.Nodes = c.nodes
	p.stored.Leaving = slices.DeleteFunc(c.leaving, func(l wire.Leaving) bool {
		return !p.machines[l.Name[1]-'0'].vote || named(c.nodes, l.Name) >= 0
	})
	if !was.Same(p.stored) {
		return true
	}
	for _, wanted := range []bool{true, false} {
		for i := range p.machines {
			if m := &p.machines[i]; m.vote != wanted && named(c.nodes, refOf(i).Name) >= 0 == wanted {
				m.vote = wanted
				return true
			}
		}
	}
	return false
}

func (p *plane) count(is func(machine) bool) int {
	return len(slices.DeleteFunc(slices.Clone(p.machines[:]), func(m machine) bool { return !is(m) }))
}

// Whatever is done to Nodes, in the middle of a change too: the voters never become fewer than the cluster had
// at rest, the choice comes to rest, and it uses the good nodes.
func TestNeverShrinksByItself(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := &plane{stored: wire.Spec{Nodes: []wire.NodeRef{refOf(0)}}}
		p.machines[0].vote = true
		p.spec.Size = rapid.SampledFrom([]*int32{nil, ptr(1), ptr(3), ptr(5)}).Draw(t, "size")
		had, made := 1, 0
		votes := func(m machine) bool { return m.vote }
		step := func(t *rapid.T) bool {
			more := p.step()
			if p.count(votes) < had {
				t.Fatalf("fewer than %d voters: %+v", had, p)
			}
			return more
		}
		some := func(t *rapid.T) *machine { return &p.machines[rapid.IntRange(0, 5).Draw(t, "node")] }
		t.Repeat(map[string]func(*rapid.T){
			"register": func(t *rapid.T) { made++; some(t).uid = fmt.Sprint(made) },
			"delete":   func(t *rapid.T) { some(t).uid = "" },
			"label":    func(t *rapid.T) { some(t).unlabelled = rapid.Bool().Draw(t, "off") },
			"fitness":  func(t *rapid.T) { some(t).unfit = rapid.Bool().Draw(t, "unfit") },
			"step":     func(t *rapid.T) { step(t) },
			"rest": func(t *rapid.T) {
				for n := 0; step(t); n++ {
					if n > 40 {
						t.Fatalf("it does not come to rest: %+v", p)
					}
				}
				want := largestOdd(p.count(func(m machine) bool { return m.uid != "" && !m.unlabelled && !m.unfit }))
				if p.spec.Size != nil {
					want = min(want, int(*p.spec.Size))
				}
				if had = p.count(votes); had < want {
					t.Fatalf("%d voters where %d can be: %+v", had, want, p)
				}
			},
		})
	})
}

// The node that was to take a member's place becomes unfit, and the member stays.
func TestSuccessorFails(t *testing.T) {
	p := &plane{machines: [6]machine{{uid: "a", vote: true}, {uid: "b", vote: true}, {vote: true}, {uid: "d"}},
		stored: wire.Spec{Nodes: []wire.NodeRef{refOf(0), refOf(1), refOf(2)}}}
	p.stored.Nodes[2].UID = "deleted"
	for _, want := range []string{"n3", "n2"} {
		if p.step(); !slices.Equal(refNames(p.stored.Nodes), []string{"n0", "n1", want}) {
			t.Fatalf("%+v, want %s as the third", p.stored, want)
		}
		p.machines[3].unfit = true
	}
}

// An agent is silent and its Node is missing. That is a loss only with evidence of both the Node and the member.
func TestWhenAMissingNodeIsALoss(t *testing.T) {
	for name, c := range map[string]struct {
		storedUID    string
		seenIn       uint64 // the epoch in which this process read its Node; it is 2 now
		admitted, is bool
	}{
		"it never had a Node":          {},
		"the agents have its UID":      {storedUID: "a", is: true},
		"only this process saw it":     {seenIn: 2, is: true},
		"it was seen before a restore": {seenIn: 1},
		"a proxy finds its member":     {storedUID: "a", admitted: true},
	} {
		old := refOf(1)
		old.UID = c.storedUID
		v := seenNodes(nil, &wire.SlotStatus{})
		v.State.ListKnown = true
		v.Nodes[1].Obs.Proxy = &wire.ProxyStatus{Targets: []wire.ProxyTargetStatus{
			{ProxyTarget: wire.ProxyTarget{MemberID: 1}, Admitted: c.admitted}}}
		e := &engine{stored: &wire.Spec{Nodes: []wire.NodeRef{old}}, view: v, readIn: c.seenIn}
		if v.Epoch.Number = c.seenIn; c.seenIn != 0 {
			e.see([]corev1.Node{node("n1", 1)})
		}
		v.Epoch.Number = 2
		e.see(nil)
		k := known{stored: e.stored, view: v, seen: e.seen, exists: func(string) pivot.Tri { return pivot.No }}
		if got := k.places(nil)[0]; (got.standing == lost) != c.is {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
