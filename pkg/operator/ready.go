package operator

import (
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
)

// Reasons of the conditions NodesUsable and Undersized.
const (
	ReasonOddNodes     = "OddNodes"
	ReasonFewerMembers = "FewerMembers"
)

// ready: the cluster is what this generation of the object asks for, and every voter serves.
func (t *turn) ready() (kind string, st metav1.ConditionStatus, reason, message string) {
	kind = v1alpha1.ConditionReady
	_, degraded, reason, message := t.degraded()
	_, moves, step, doing := t.progressing()
	switch {
	case degraded == metav1.ConditionTrue && (moves != metav1.ConditionTrue || reason != ReasonVotersMissing):
		return kind, metav1.ConditionFalse, reason, message
	case !t.done() && !t.onlyPaused():
		return kind, metav1.ConditionFalse, step, doing
	}
	_, st, reason, message = t.quorumHealthy()
	return kind, st, reason, message
}

// onlyPaused: the pause holds back nothing but the note of the edit that set it.
func (t *turn) onlyPaused() bool {
	v := t.view
	if !t.object.Spec.Paused || v.Spec == nil || v.Wanted() == nil {
		return false
	}
	want := v.Wanted().Clone()
	want.Source = v.Spec.Source
	return want.Same(*v.Spec) && v.State.SeedMember() == nil && !membersMissing(v) && !membersLeave(v) &&
		!membersOutdated(v)
}

// kstatus sets the two conditions by which Flux, Helm and kpt tell an object in progress from a failed one
// (sigs.k8s.io/cli-utils 0.37, pkg/kstatus/status/generic.go). A silent node is no failure: it may be rebooting.
func (t *turn) kstatus(set func(string, metav1.ConditionStatus, string, string)) {
	_, ready, reason, message := t.ready()
	stalled := t.refusal != nil || t.object.Spec.Paused || t.blocked() && t.dec.Refusals[0].Name != "NodeSilent"
	for _, c := range []struct {
		kind  string
		holds bool
	}{{v1alpha1.ConditionReconciling, !stalled}, {v1alpha1.ConditionStalled, stalled}} {
		if c.holds && ready != metav1.ConditionTrue {
			set(c.kind, metav1.ConditionTrue, reason, message)
		} else {
			set(c.kind, metav1.ConditionFalse, reason, "")
		}
	}
}

func (t *turn) nodesUsable() (kind string, st metav1.ConditionStatus, reason, message string) {
	kind = v1alpha1.ConditionNodesUsable
	if r, m, ok := t.unseen(); ok {
		return kind, metav1.ConditionUnknown, r, m
	}
	if len(t.choice.odd) > 0 {
		return kind, metav1.ConditionFalse, ReasonOddNodes, strings.Join(t.choice.odd, "; ")
	}
	return kind, metav1.ConditionTrue, ReasonAsExpected, "every member has its Node, and every spare could get a member"
}

// undersized: more failures could be tolerated than are. A size of three or more is taken as a decision.
func (t *turn) undersized() (kind string, st metav1.ConditionStatus, reason, message string) {
	kind = v1alpha1.ConditionUndersized
	if r, m, ok := t.unseen(); ok {
		return kind, metav1.ConditionUnknown, r, m
	}
	spec, n := &t.object.Spec, len(t.choice.nodes)
	could, sized := largestOdd(n+len(t.choice.spares)), spec.Size != nil && int(*spec.Size) == n
	switch {
	case n == 0 || sized && n > 1 || could <= n && n%2 == 1:
		return kind, metav1.ConditionFalse, ReasonAsExpected, "there are as many members as the size or the nodes allow"
	case could <= n:
		message = "Join one more node. A Node that was registered again needs its label: " + labelCommand(spec, "NAME")
	case largestOdd(n+t.choice.usable) > n:
		message = fmt.Sprintf("The nodes allow more: kubectl -n %s scale etcdcluster %s --replicas=%d",
			t.object.Namespace, t.object.Name, largestOdd(n+t.choice.usable))
	default:
		message = fmt.Sprintf("The nodes would allow %d, but %s. Run `bootstrap status` on that node", could,
			strings.Join(t.choice.odd, "; "))
	}
	return kind, metav1.ConditionTrue, ReasonFewerMembers,
		fmt.Sprintf("With %s, %d may fail. %s", plural(n, "member"), n-pivot.Majority(n), message)
}
