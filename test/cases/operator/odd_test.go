//go:build cases || sweep

package operatorcases

import (
	"context"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	kstatus "sigs.k8s.io/cli-utils/pkg/kstatus/status"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/operator"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/test/rig"
)

// One member, and machines that come in every state.
func TestOddNodes(t *testing.T) {
	t.Parallel()
	ctx := rig.Context(t, 15*time.Minute)
	d := pacedDay(t, rig.Up(t, 5), 1, 1, quietPace)
	d.play(ctx, []scene{
		{"the only member's Node is deleted", onlyNodeDeleted},
		{"good nodes stand behind odd ones", behindOddNodes},
		{"a node dies while it joins", diesAsALearner},
		{"tools know when it is done", toolsWait},
	})
	d.end(ctx, 20)
}

func onlyNodeDeleted(ctx context.Context, d *day) {
	d.k.AddNodes(1, 2)
	d.k.DeleteNode("cp-1")
	d.runsOn("cp-2")
	d.left(ctx, 0)
}

func behindOddNodes(_ context.Context, d *day) {
	d.create(`{"apiVersion":"v1","kind":"Node","metadata":{"name":"a-bare","labels":{"` +
		operator.ControlPlaneLabel + `":""}}}`)
	d.k.AddNode("b-no-agent", d.nowhere())
	taken, err := net.Listen("tcp", d.Nodes[2].Ref.HostPort(wire.DefaultPorts.Peer))
	rig.Must(d.t, err)
	defer taken.Close()
	d.k.AddNodes(2, 5)
	d.addresses("cp-4", d.nowhere(), d.Nodes[3].Ref.Address)
	d.condition(v1alpha1.ConditionNodesUsable, "False", "a-bare is passed over: its Node has no InternalIP",
		"b-no-agent is passed over: nothing listens", "cp-3 is passed over", taken.Addr().String())
	d.warnedOnce(operator.ReasonFewerMembers)
	before := len(d.events("PromoteLearner"))
	d.asTold(d.condition(v1alpha1.ConditionUndersized, "True", "With 1 member", "--replicas=3"))
	d.kubectl("-n", "kube-system", "wait", "etcdcluster", "etcd", "--for=condition=Ready", "--timeout=1m")
	if n := voters(d.t.Context(), d.Lab); n != 3 {
		d.t.Errorf("ready with %d voters", n)
	}
	d.runsOn("cp-2", "cp-4", "cp-5")
	d.condition(v1alpha1.ConditionUndersized, "False")
	d.warnedOnce(operator.ReasonOddNodes)
	if got := d.events("PromoteLearner"); len(got) != before+2 || slices.Contains(got, "Warning") ||
		len(d.events("TakeGrant")) > 0 {
		d.t.Errorf("not one Event for each of two promotions: %v after %d", got, before)
	}
}

// A voter that is paused keeps the learners from their votes until one of their nodes is gone.
func diesAsALearner(ctx context.Context, d *day) {
	was := d.seen(ctx)
	d.k.AddNodes(0, 1)
	_, resume := d.paused(ctx, d.runs(3))
	d.k.Patch("etcd", `{"spec":{"size":5}}`)
	d.Eventually(slow, "a learner on cp-3", func() (bool, string) {
		return d.Look(ctx).State.MemberOn("cp-3", pivot.MemberSlot) != nil, "none"
	})
	rig.Must(d.t, d.Nodes[2].Kill("agent"))
	rig.Must(d.t, d.Nodes[2].Kill("all"))
	resume()
	d.condition(v1alpha1.ConditionDegraded, "True", "NotEnoughNodes", "cp-3 is passed over: nothing listens")
	d.keeps(ctx, was)
}

// computes asserts what Flux and Helm make of an object now.
func (d *day) computes(name string, want kstatus.Status) {
	d.t.Helper()
	var u unstructured.Unstructured
	rig.Must(d.t, u.UnmarshalJSON([]byte(d.kubectl("-n", "kube-system", "get", "etcdcluster", name, "-o", "json"))))
	if got, err := kstatus.Compute(&u); err != nil || got.Status != want {
		d.t.Errorf("kstatus says %+v, want %s: %v", got, want, err)
	}
}

func toolsWait(_ context.Context, d *day) {
	d.k.Patch("etcd", `{"spec":{"size":null}}`)
	for _, line := range regexp.MustCompile(`(?m)^    kubectl.*`).FindAllString(manual(d.t, "Waiting for it"), -1) {
		d.asTold(line)
	}
	d.computes("etcd", kstatus.CurrentStatus)
	for _, c := range []struct {
		spec, holds string
		want        kstatus.Status
	}{
		{`{"paused":true}`, v1alpha1.ConditionReady, kstatus.CurrentStatus},
		{`{"size":1}`, v1alpha1.ConditionStalled, kstatus.FailedStatus},
		{`{"size":7,"paused":false}`, v1alpha1.ConditionReconciling, kstatus.InProgressStatus},
		{`{"size":3,"version":"3.5.35"}`, v1alpha1.ConditionStalled, kstatus.FailedStatus},
	} {
		d.k.Patch("etcd", `{"spec":`+c.spec+`}`)
		d.condition(c.holds, "True")
		d.computes("etcd", c.want)
	}
	d.op.Stop(d.t)
	d.k.Cluster("unseen", sized(3))
	d.computes("unseen", kstatus.InProgressStatus)
}

// A member's machine never had a Node, and reboots. Later it is the only one left, and gets data from before its
// Node, in which the Nodes of the lost machines are older than those of the spares.
func TestNodeThatTheAPIDoesNotKnow(t *testing.T) {
	t.Parallel()
	ctx := rig.Context(t, 15*time.Minute)
	l := rig.Up(t, 5)
	first := l.Nodes[0]
	must(t, l, 0, []string{"pivot", "--state-dir", first.StateDir(), l.NodesFlag(3)})
	d := &day{Lab: l, t: t, k: l.StartKube(0)}
	d.k.AddNodes(1, 5)
	d.begin(3, quietPace)
	d.runsOn("cp-1", "cp-2", "cp-3")
	was := d.seen(ctx)
	d.down(first)
	d.Eventually(slow, "every proxy to miss it", func() (bool, string) {
		return !d.LookFrom(ctx, 1).Admitted(was["cp-1"]), "one admits it"
	})
	d.edit()
	d.condition(v1alpha1.ConditionDegraded, "True", "NodeSilent on cp-1")
	rig.Must(t, first.StartAgent())
	d.keeps(ctx, was)

	file := filepath.Join(first.Dir, "then.db")
	must(t, l, 0, []string{"snapshot", "save", "--state-dir", first.StateDir(), file})
	d.k.AddNodes(0, 1)
	d.Eventually(slow, "the agents to store its Node", func() (bool, string) {
		sp := d.Look(ctx).Spec
		return sp != nil && sp.Nodes[0].UID != "", "it has no UID"
	})
	d.condition(v1alpha1.ConditionNodesUsable, "True")
	d.runs(3)
	d.w.Stop()
	d.k.Kill()
	for _, n := range l.Nodes[1:3] {
		rig.Must(t, n.Kill("agent"))
		rig.Must(t, n.Kill("all"))
	}
	must(t, l, 0, []string{"recover", "--state-dir", first.StateDir(), "--from", "snapshot:" + file,
		"--declare-lost", "cp-2,cp-3", "--accept-loss", "--yes"})
	rig.Must(t, d.k.Start())
	d.runsOn("cp-1", "cp-4", "cp-5")
	d.condition(v1alpha1.ConditionNodesUsable, "False", "cp-1 keeps its member, though it has no Node",
		"cp-2 is passed over", "cp-3 is passed over")
}
