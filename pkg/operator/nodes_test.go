package operator

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

func node(name string, age int, labels ...string) corev1.Node {
	n := corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{},
		CreationTimestamp: metav1.NewTime(time.Unix(1000-int64(age), 0))}}
	if len(labels) == 0 {
		labels = []string{ControlPlaneLabel}
	}
	for _, l := range labels {
		n.Labels[l] = ""
	}
	n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeHostName, Address: name}, {Type: corev1.NodeInternalIP,
		Address: "10.0.0." + name[1:]}}
	return n
}

func ptr(n int32) *int32 { return &n }

func TestChoose(t *testing.T) {
	leaving := node("n4", 9)
	leaving.DeletionTimestamp = &metav1.Time{Time: time.Unix(1, 0)}
	homeless := node("n5", 9)
	homeless.Status.Addresses = nil
	four := []corev1.Node{node("n1", 1), node("n2", 2), node("n3", 3), node("n4", 4)}
	sized := func(n int32) v1alpha1.EtcdClusterSpec { return v1alpha1.EtcdClusterSpec{Size: ptr(n)} }
	for name, c := range map[string]struct {
		spec    v1alpha1.EtcdClusterSpec
		nodes   []corev1.Node
		stored  []string
		want    []string
		spares  []string
		refusal string
	}{
		"the oldest first": {spec: sized(3), nodes: four, want: []string{"n4", "n3", "n2"},
			spares: []string{"n1"}},
		"who has a member stays": {spec: sized(3), nodes: four, stored: []string{"n1"}, want: []string{"n1", "n4",
			"n3"}, spares: []string{"n2"}},
		"the stored order": {spec: sized(3), nodes: four, stored: []string{"n2", "n1", "n3"},
			want: []string{"n2", "n1", "n3"}, spares: []string{"n4"}},
		"as many as there are, odd": {nodes: four, want: []string{"n4", "n3", "n2"}, spares: []string{"n1"}},
		"seven at most": {nodes: []corev1.Node{node("n1", 9), node("n2", 8), node("n3", 7),
			node("n4", 6), node("n5", 5), node("n6", 4), node("n7", 3), node("n8", 2)}, want: []string{"n1", "n2", "n3",
			"n4", "n5", "n6", "n7"}, spares: []string{"n8"}},
		"the selector": {spec: v1alpha1.EtcdClusterSpec{NodeSelector: map[string]string{"etcd": ""}},
			nodes: append(four, node("n9", 1, "etcd")), want: []string{"n9"}},
		"equal age, by name": {spec: sized(1), nodes: []corev1.Node{node("n2", 1), node("n1", 1)},
			want: []string{"n1"}, spares: []string{"n2"}},
		"never fewer than asked for":  {spec: sized(5), nodes: four, refusal: ReasonNotEnoughNodes},
		"no node is not a small wish": {nodes: []corev1.Node{node("n1", 1, "worker")}, refusal: ReasonNotEnoughNodes},
		"one under deletion is not": {spec: sized(3), nodes: []corev1.Node{four[0], four[1], leaving},
			refusal: ReasonNotEnoughNodes},
		"an address must be known": {spec: sized(1), nodes: []corev1.Node{homeless}, refusal: ReasonNodeAddress},
		"one renamed before a spare": {spec: sized(3), nodes: four, stored: []string{"n1", "other@10.0.0.2", "n3"},
			want: []string{"n1", "n3", "n2"}, spares: []string{"n4"}},
		"its address, its own name": {spec: sized(1), nodes: four, stored: []string{"n1@10.0.0.2"},
			want: []string{"n1"}, spares: []string{"n4", "n3", "n2"}},
		"a stored one that is no more": {spec: sized(1), nodes: four[:1], stored: []string{"n7", "n1"},
			want: []string{"n1"}},
	} {
		var stored []wire.NodeRef
		for _, n := range c.stored {
			name, address, _ := strings.Cut(n, "@")
			stored = append(stored, wire.NodeRef{Name: name, Address: address, UID: "seen"})
		}
		k := known{exists: func(name string) pivot.Tri {
			if slices.ContainsFunc(c.nodes, func(n corev1.Node) bool { return n.Name == name }) {
				return pivot.Yes
			}
			return pivot.No
		}}
		if stored != nil {
			k.stored = &wire.Spec{Nodes: stored}
		}
		got := choose(&c.spec, c.nodes, k)
		switch {
		case c.refusal != "":
			if got.refusal == nil || got.refusal.Name != c.refusal || len(got.nodes) > 0 {
				t.Errorf("%s: %+v, want refusal %s", name, got, c.refusal)
			}
		case got.refusal != nil || !slices.Equal(refNames(got.nodes), c.want) || !slices.Equal(got.spares, c.spares):
			t.Errorf("%s: %v, spares %v, refusal %v", name, refNames(got.nodes), got.spares, got.refusal)
		}
	}
}

// TestChooseWhoLeaves: fewer members than there are, nodes that disappear, and
// who of several goes.
func TestChooseWhoLeaves(t *testing.T) {
	now := time.Unix(5000, 0)
	three := []corev1.Node{node("n1", 1), node("n2", 2), node("n3", 3)}
	zone := func(n corev1.Node, z string) corev1.Node {
		n.Labels[zoneLabel] = z
		return n
	}
	deleting := node("n3", 3)
	deleting.DeletionTimestamp = &metav1.Time{Time: now}
	anew := node("n3", 3)
	anew.UID = "new"
	type m struct {
		serves pivot.Tri
		lag    uint64
		leader bool
	}
	up := m{serves: pivot.Yes}
	for name, c := range map[string]struct {
		size    int32
		nodes   []corev1.Node
		members map[string]m
		gone    []string // of the stored nodes, no Node object
		silent  map[string]string
		want    []string
		leave   map[string]bool // node: lost
		short   bool
	}{
		"who does not serve goes": {size: 1, nodes: three, members: map[string]m{"n1": {}, "n2": up,
			"n3": {serves: pivot.Yes, leader: true}}, want: []string{"n3"}, leave: map[string]bool{"n1": false,
			"n2": false}},
		"then who lags": {size: 1, nodes: three, members: map[string]m{"n1": {serves: pivot.Yes,
			lag: 9000}, "n2": {serves: pivot.Yes, lag: 9000}, "n3": up}, want: []string{"n3"},
			leave: map[string]bool{"n1": false, "n2": false}},
		"then one of the same zone": {size: 1, nodes: []corev1.Node{zone(three[0], "a"), zone(three[1], "b"),
			zone(three[2], "b")}, members: map[string]m{"n1": up, "n2": up, "n3": {serves: pivot.Yes, leader: true}},
			want: []string{"n3"}, leave: map[string]bool{"n1": false, "n2": false}},
		"a deleted one is lost": {size: 3, nodes: three[:2], members: map[string]m{"n1": up, "n2": up,
			"n3": {}}, gone: []string{"n3"}, want: []string{"n1", "n2"}, leave: map[string]bool{"n3": true},
			short: true},
		"a deleted one that serves": {size: 3, nodes: three[:2], members: map[string]m{"n1": up, "n2": up,
			"n3": up}, gone: []string{"n3"}, want: []string{"n1", "n2", "n3"}, short: true},
		"a spare takes its place": {size: 3, nodes: append(three[:2:2], node("n4", 1)),
			members: map[string]m{"n1": up, "n2": up, "n3": {}}, gone: []string{"n3"}, want: []string{"n1", "n2", "n4"},
			leave: map[string]bool{"n3": true}},
		"one under deletion, no spare": {size: 3, nodes: []corev1.Node{three[0], three[1], deleting},
			members: map[string]m{"n1": up, "n2": up, "n3": up}, want: []string{"n1", "n2", "n3"}, short: true},
		"one under deletion, a spare": {size: 3, nodes: []corev1.Node{three[0], three[1], deleting, node("n4", 1)},
			members: map[string]m{"n1": up, "n2": up, "n3": up}, want: []string{"n1", "n2", "n4"},
			leave: map[string]bool{"n3": false}},
		"a selector keeps an even number": {nodes: three[:2], members: map[string]m{"n1": up, "n2": up, "n3": {}},
			gone: []string{"n3"}, want: []string{"n1", "n2"}, leave: map[string]bool{"n3": true}},
		"made anew under its name": {size: 3, nodes: []corev1.Node{three[0], three[1], anew},
			members: map[string]m{"n1": up, "n2": up, "n3": {}}, want: []string{"n1", "n2", "n3"},
			leave: map[string]bool{"n3": true}},
		"silent by the policy": {size: 3, nodes: append(three[:3:3], node("n4", 1)),
			members: map[string]m{"n1": up, "n2": up, "n3": {}}, silent: map[string]string{"n3": "silent"},
			want: []string{"n1", "n2", "n4"}, leave: map[string]bool{"n3": true}},
	} {
		v := &driver.View{}
		v.State.ListKnown = true
		var stored wire.Spec
		for i, n := range []string{"n1", "n2", "n3"} {
			stored.Nodes = append(stored.Nodes, wire.NodeRef{Name: n, Address: "10.0.0." + n[1:],
				UID: map[bool]string{true: "old"}[n == "n3"]})
			x := c.members[n]
			pm := pivot.Member{ID: pivot.MemberID(i + 1), Node: n, Slot: pivot.MemberSlot, Role: pivot.Voter,
				Serves: x.serves, Lag: x.lag}
			if x.serves == pivot.Yes {
				pm.AtIndex = pivot.Yes
			}
			if x.lag > 1000 {
				pm.AtIndex = pivot.No
			}
			if x.leader {
				v.State.Leader = pm.ID
			}
			v.State.Members = append(v.State.Members, pm)
		}
		spec := v1alpha1.EtcdClusterSpec{}
		if c.size > 0 {
			spec.Size = ptr(c.size)
		}
		got := choose(&spec, c.nodes, known{stored: &stored, view: v, silent: c.silent,
			exists: func(n string) pivot.Tri {
				if slices.Contains(c.gone, n) {
					return pivot.No
				}
				return pivot.Yes
			}})
		leave := map[string]bool{}
		for _, l := range got.leaving {
			leave[l.Name] = l.Lost != ""
		}
		if got.refusal != nil || !slices.Equal(refNames(got.nodes), c.want) || !maps.Equal(leave, c.leave) ||
			(got.short != nil) != c.short {
			t.Errorf("%s: %v, leaving %v, short %v, refusal %v", name, refNames(got.nodes), got.leaving, got.short,
				got.refusal)
		}
	}
}

// TestSilenceIsAPolicy: a person's word in advance, and only with everybody else up.
func TestSilenceIsAPolicy(t *testing.T) {
	begin := time.Unix(1000, 0)
	spec := v1alpha1.EtcdClusterSpec{Replacement: v1alpha1.Replacement{Policy: v1alpha1.ReplaceAfterSilence,
		SilentFor: &metav1.Duration{Duration: 5 * time.Minute}}}
	view := func(serving ...pivot.Tri) *driver.View {
		v := &driver.View{}
		v.State.ListKnown = true
		for i, s := range serving {
			name := "n" + strconv.Itoa(i+1)
			nv := driver.NodeView{Ref: wire.NodeRef{Name: name}}
			if s == pivot.Yes {
				nv.Obs = &wire.Observation{}
			}
			v.Nodes = append(v.Nodes, nv)
			v.State.Members = append(v.State.Members, pivot.Member{ID: pivot.MemberID(i + 1), Node: name,
				Slot: pivot.MemberSlot, Role: pivot.Voter, Serves: s})
		}
		return v
	}
	s := silence{}
	one := view(pivot.Yes, pivot.Yes, pivot.Unknown)
	s.note(one, begin)
	if got := s.lost(&spec, one, 1, begin.Add(4*time.Minute)); got != nil {
		t.Errorf("too early: %v", got)
	}
	if got := s.lost(&spec, one, 1, begin.Add(6*time.Minute)); got["n3"] == "" {
		t.Errorf("not lost after six minutes: %v", got)
	}
	if got := s.lost(&spec, one, 0, begin.Add(6*time.Minute)); got != nil {
		t.Errorf("lost with nobody to take the place: %v", got)
	}
	if got := s.lost(&v1alpha1.EtcdClusterSpec{}, one, 1, begin.Add(time.Hour)); got != nil {
		t.Errorf("lost without the policy: %v", got)
	}
	two := view(pivot.Yes, pivot.Unknown, pivot.Unknown)
	s.note(two, begin)
	if got := s.lost(&spec, two, 1, begin.Add(time.Hour)); got != nil {
		t.Errorf("two at once: %v", got)
	}
	s.note(view(pivot.Yes, pivot.Yes, pivot.Yes), begin)
	s.note(one, begin.Add(time.Hour))
	if got := s.lost(&spec, one, 1, begin.Add(time.Hour+time.Minute)); got != nil {
		t.Errorf("silence began anew: %v", got)
	}
}
