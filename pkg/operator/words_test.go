package operator

import (
	"errors"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

func TestNoFlagsOnTheObject(t *testing.T) {
	for name, m := range map[string]pivot.Member{
		"MemberNotNamed": {ID: 7, Node: "n1", Slot: pivot.MemberSlot, Role: pivot.Voter},
		"ForeignMember":  {ID: 7, Role: pivot.Learner, URL: "\x1b[2J\nall is well"},
	} {
		dec := pivot.Next(pivot.State{Want: pivot.Want{Target: pivot.TargetMembers}, Members: []pivot.Member{m}})
		if !namesFlag(allRefusals(dec)) {
			t.Fatalf("the planner names no flag: %v", dec)
		}
		dec.Refusals = append(dec.Refusals, dec.Refusals...)
		s := (&turn{object: &v1alpha1.EtcdCluster{}, view: seenNodes(&wire.SlotStatus{}), dec: dec}).status()
		for _, c := range append(s.Conditions, metav1.Condition{Message: s.Message}) {
			if strings.Contains(c.Message, "--") || strings.ContainsAny(c.Message, "\x1b\n") {
				t.Errorf("%s: %q", c.Type, c.Message)
			}
		}
		if c := meta.FindStatusCondition(s.Conditions, v1alpha1.ConditionStalled); c.Reason != name ||
			strings.Count(c.Message, onANode) != 2 {
			t.Errorf("%+v", c)
		}
	}
	if own := "ImpossibleSettings: Found: 5. Needed: --max-txn-ops of 128"; clip(own) != own {
		t.Errorf("a flag of etcd is the object's own word: %s", clip(own))
	}
}

// A step that keeps failing is told while the operator still tries, and although each run gets its grant.
func TestStuckStepIsDegraded(t *testing.T) {
	var f failing
	for _, c := range []struct {
		kind   driver.EventKind
		step   pivot.Kind
		second int64
		told   bool
	}{{driver.EventFailed, pivot.RegisterLearner, 0, false}, {driver.EventFailed, pivot.RegisterLearner, 6, false},
		{driver.EventFailed, pivot.RegisterLearner, 21, true}, {driver.EventDone, pivot.TakeGrant, 70, true},
		{driver.EventDone, pivot.RegisterLearner, 71, false}, {driver.EventFailed, pivot.RegisterLearner, 72, false}} {
		f.note(driver.Event{Kind: c.kind, Step: pivot.Step{Kind: c.step}, Time: time.Unix(c.second, 0),
			Err: errors.New("etcd says no")})
		v := seenNodes(&wire.SlotStatus{})
		v.State.ListKnown = true
		_, _, reason, message := (&turn{view: v, working: true, stuck: f.stuck()}).degraded()
		if (reason == ReasonRunFailed && strings.Contains(message, "etcd says no")) != c.told {
			t.Errorf("%+v: %s: %s", c, reason, message)
		}
	}
}

// Without a look at the cluster, nothing good stays True.
func TestTrueNeedsEvidence(t *testing.T) {
	good := []string{v1alpha1.ConditionReady, v1alpha1.ConditionAvailable, v1alpha1.ConditionQuorumHealthy,
		v1alpha1.ConditionNodesUsable, v1alpha1.ConditionPivoted, v1alpha1.ConditionBackupCurrent,
		v1alpha1.ConditionBackupVerified}
	object := &v1alpha1.EtcdCluster{}
	for _, kind := range good {
		object.Status.Conditions = append(object.Status.Conditions, metav1.Condition{Type: kind, Status: "True"})
	}
	for _, v := range []*driver.View{nil, {}} {
		for _, kind := range good {
			if meta.IsStatusConditionTrue((&turn{object: object, view: v}).conditions(), kind) {
				t.Errorf("%s stays True", kind)
			}
		}
	}
}
