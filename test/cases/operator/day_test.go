//go:build cases || sweep

package operatorcases

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/operator"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/lab"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/test/rig"
)

// day is a cluster under writes on which several stories of its second day are
// told one after the other.
type day struct {
	*rig.Lab
	t          *testing.T
	k          *rig.Kube
	w          *lab.Writers
	op         *rig.OperatorProcess
	kubeconfig string
	heard      int64 // bytes of op's log that driven has read
}

// newDay: n nodes with Node objects, an operator under manifests/, the etcds of the
// version table, and size members.
func newDay(t *testing.T, n int, size int32) *day {
	t.Helper()
	return dayOn(t, rig.UpWith(t, n, "v3.6.16", "v3.7.3"), n, size)
}

// dayOn is newDay on a lab that is up, with Node objects for the first nodes.
func dayOn(t *testing.T, l *rig.Lab, nodes int, size int32) *day {
	t.Helper()
	return pacedDay(t, l, nodes, size, 5*time.Millisecond)
}

// pacedDay is dayOn with a pause of its own between a writer's writes: several such
// days go on at a time only where the machine is not busy with writes.
func pacedDay(t *testing.T, l *rig.Lab, nodes int, size int32, pace time.Duration) *day {
	t.Helper()
	d := &day{Lab: l, t: t, k: l.StartKube(0)}
	d.k.AddNodes(0, nodes)
	d.begin(size, pace)
	return d
}

// begin starts the operator and the writers, and waits for size members.
func (d *day) begin(size int32, pace time.Duration) {
	d.t.Helper()
	d.kubeconfig = d.k.Install()
	d.op = d.k.StartOperator(1, d.kubeconfig)
	w, err := lab.StartPacedWriters(d.t.Context(), d.Nodes[0], 4, "/day/", pace)
	rig.Must(d.t, err)
	d.w = w
	d.k.Cluster("etcd", sized(size))
	d.runs(size)
}

// runs waits for the phase Running with n members, and checks the list.
func (d *day) runs(n int32, more ...func(*v1alpha1.EtcdCluster) bool) *v1alpha1.EtcdCluster {
	d.t.Helper()
	began := time.Now()
	c := d.k.Await("etcd", slow, fmt.Sprintf("%d members that run", n), func(c *v1alpha1.EtcdCluster) bool {
		return runs(n)(c) && !slices.ContainsFunc(more, func(f func(*v1alpha1.EtcdCluster) bool) bool { return !f(c) })
	})
	ok, failed, errs := d.w.Counts()
	d.t.Logf("%d members after %.1f s; %d writes, %d failed %v, longest gap so far %s", n, time.Since(began).Seconds(),
		ok, failed, errs, d.w.Gap().Round(time.Millisecond))
	return c
}

// left asserts that nothing of a node's member is left but its attic.
func (d *day) left(ctx context.Context, nodes ...int) {
	d.t.Helper()
	for _, i := range nodes {
		rig.Must(d.t, d.AwaitAgents(ctx, d.Nodes[i]))
	}
	v := d.Look(ctx)
	for _, i := range nodes {
		n := d.Nodes[i]
		obs := v.Node(n.Name).Obs
		if obs == nil {
			d.t.Fatalf("%s is silent", n.Name)
		}
		sl := obs.SlotOf(wire.SlotMember)
		if sl.Class != wire.ClassAbsent || sl.Process.State != wire.ProcDown || sl.Wanted {
			d.t.Errorf("%s left, and its slot is %s, process %s, wanted %t", n.Name, sl.Class, sl.Process.State,
				sl.Wanted)
		}
		if attic, _ := filepath.Glob(filepath.Join(n.DataDir(), "attic", "*")); len(attic) == 0 {
			d.t.Errorf("%s left, and its attic is empty", n.Name)
		}
		for _, m := range v.Members {
			if m.Name == n.Name {
				d.t.Errorf("%s left, and the list names %s", n.Name, m.ID)
			}
		}
	}
}

// end checks what must hold whatever happened: few writes failed, none that was
// acknowledged is lost, every member has the same.
func (d *day) end(ctx context.Context, mayFail int) {
	d.t.Helper()
	d.w.Stop()
	ok, failed, errs := d.w.Counts()
	if ok == 0 || failed > mayFail {
		d.t.Errorf("%d writes failed of %d, %d may: %v", failed, ok+failed, mayFail, errs)
	}
	lost, err := d.w.Lost(ctx, d.Client(0))
	rig.Must(d.t, err)
	if len(lost) > 0 {
		d.t.Errorf("acknowledged and lost: %v", lost)
	}
	var endpoints []string
	for _, m := range d.Led(ctx).Members {
		endpoints = append(endpoints, strings.TrimPrefix(m.ClientURLs[0], "https://"))
	}
	equal, words, err := d.Nodes[0].HashKV(ctx, endpoints)
	rig.Must(d.t, err)
	if !equal {
		d.t.Errorf("hashes differ: %s", words)
	}
}

// seen is ids, of a look in which somebody led.
func (d *day) seen(ctx context.Context) (out map[string]wire.ID) {
	d.t.Helper()
	d.Eventually(slow, "a look with a leader", func() (bool, string) {
		out = d.ids(ctx)
		return len(out) > 0, "nobody is seen to lead"
	})
	return out
}

// ids of the members by node name; none where nobody is seen to lead.
func (d *day) ids(ctx context.Context) map[string]wire.ID {
	out := map[string]wire.ID{}
	for _, m := range d.Led(ctx).Members {
		out[m.Name] = m.ID
	}
	return out
}

// 1, 3, 5, 3, 1 under writes; the member of the leader's node is among those that go.
func TestScale(t *testing.T) {
	ctx := rig.Context(t, 20*time.Minute)
	d := newDay(t, 5, 1)
	was := d.seen(ctx)
	for _, n := range []int32{3, 5, 3, 1} {
		since := time.Now()
		d.k.Patch("etcd", fmt.Sprintf(`{"spec":{"size":%d}}`, n))
		d.runs(n)
		now := d.seen(ctx)
		for i, node := range d.Nodes {
			if was[node.Name] != 0 && now[node.Name] == 0 {
				d.left(ctx, i)
			}
		}
		if n == 1 {
			d.removedBeforeStopped(since)
		}
		was = now
	}

	// M8: the last member does not go, whatever becomes of its Node.
	c, err := d.k.Get("etcd")
	rig.Must(t, err)
	last := c.Status.Members[0].Node
	for _, n := range d.Nodes { // the spares first, or one of them would take its place
		if n.Name != last {
			d.label(n.Name, false)
		}
	}
	d.label(last, false)
	d.k.Await("etcd", slow, "no node to be named", says(v1alpha1.ConditionDegraded, "True",
		operator.ReasonNotEnoughNodes))
	d.unchanged(ctx, 3*time.Second, was, "its Node lost the label")
	d.label(last, true)
	d.runs(1)
	d.end(ctx, 10)
}

// removedBeforeStopped asserts M6 on the way from three to one: the last two
// voters are never one that serves and one that was stopped; who goes from a list
// of two is removed first.
func (d *day) removedBeforeStopped(since time.Time) {
	d.t.Helper()
	var order []string
	for _, e := range d.journals(since) {
		if (deed(e, "StopMember") || deed(e, "RemoveMember")) && e.Outcome == "ok" {
			order = append(order, e.Step)
		}
	}
	at := func(step string, n int) int {
		for i, s := range order {
			if s == step {
				if n--; n == 0 {
					return i
				}
			}
		}
		return -1
	}
	removed, second := at("RemoveMember", 2), at("StopMember", 2)
	if removed < 0 || second >= 0 && second < removed {
		d.t.Errorf("of two voters one was stopped before its removal: %v", order)
	}
}

// L1, O2: a member's directory is damaged, the first node's disk is wiped; the agent
// attests it, and the member is replaced under the same name with a new identity. L2:
// what a removed member left is not started again. At last another machine has the name.
func TestReplaceWiped(t *testing.T) {
	ctx := rig.Context(t, 20*time.Minute)
	d := newDay(t, 4, 3)
	for _, i := range []int{2, 0} {
		before := d.seen(ctx)
		n, lose := d.Nodes[i], d.LoseDirectory
		if i == 2 {
			lose = d.damage
		}
		lose(n)
		began := time.Now()
		d.Eventually(slow, "the lost member to be replaced", func() (bool, string) {
			now := d.ids(ctx)
			return len(now) == 3 && now[n.Name] != 0 && now[n.Name] != before[n.Name], fmt.Sprint(now)
		})
		d.runs(3)
		t.Logf("%s replaced %.1f s after its data was lost", n.Name, time.Since(began).Seconds())
		now := d.seen(ctx)
		delete(before, n.Name)
		delete(now, n.Name)
		if !maps.Equal(before, now) {
			t.Errorf("others changed: %v, were %v", now, before)
		}
	}

	// The machine is gone and its Node deleted: the spare takes its place.
	gone := d.Nodes[1]
	before := d.seen(ctx)
	rig.Must(t, gone.Kill("agent"))
	rig.Must(t, gone.Kill("member"))
	d.unchanged(ctx, 3*time.Second, before, "a silent node was replaced without proof")
	d.k.DeleteNode(gone.Name)
	c := d.runs(3)
	if slices.ContainsFunc(c.Status.Members, func(m v1alpha1.MemberStatus) bool { return m.Node == gone.Name }) {
		t.Errorf("members %+v", c.Status.Members)
	}

	// It comes back, with its disk, as a spare: a removed member never adds itself again.
	rig.Must(t, gone.StartAgent())
	d.k.AddNode(gone.Name, gone.Ref.Address)
	rig.Must(t, d.AwaitAgents(ctx, gone))
	steady(ctx, t, d.Lab, 3, "a removed member came back")
	d.otherMachine(ctx, 2)
	d.end(ctx, 40)
}

// damage overwrites the beginning of members' databases, with nobody there to see.
func (d *day) damage(nodes ...*lab.Node) (where string) {
	d.t.Helper()
	for _, n := range nodes {
		rig.Must(d.t, n.Kill("agent"))
		rig.Must(d.t, n.Kill("member"))
		where = filepath.Join(n.Identity().SlotDir(wire.SlotMember), "member", "snap", "db")
		f, err := os.OpenFile(where, os.O_WRONLY, 0)
		rig.Must(d.t, err)
		_, err = f.Write(make([]byte, 32<<10))
		rig.Must(d.t, errors.Join(err, f.Close()))
		rig.Must(d.t, n.StartAgent())
	}
	return where
}

// otherMachine: a machine is gone, and its Node is made anew under the same name with
// another machine, at another address, behind it. That one takes the member's place, and
// no spare does.
func (d *day) otherMachine(ctx context.Context, i int) {
	d.t.Helper()
	d.k.Patch("etcd", `{"spec":{"paused":true}}`) // a moment without the Node would be a Node deleted
	d.k.Await("etcd", slow, "the pause to be seen", says(v1alpha1.ConditionProgressing, "False", operator.ReasonPaused))
	before, old := d.seen(ctx), d.Nodes[i]
	rig.Must(d.t, old.Kill("agent"))
	rig.Must(d.t, old.Kill("all"))
	other, err := d.Add()
	rig.Must(d.t, err)
	other.Name, other.Ref.Name = old.Name, old.Name
	d.Nodes = slices.Delete(d.Nodes, len(d.Nodes)-1, len(d.Nodes))
	d.Nodes[i] = other
	rig.Must(d.t, d.Join(other))
	rig.Must(d.t, d.AwaitAgents(ctx, other))
	d.k.DeleteNode(old.Name)
	d.k.AddNode(old.Name, other.Ref.Address)
	d.k.Patch("etcd", `{"spec":{"paused":false}}`)
	d.runs(3)
	now := d.seen(ctx)
	if now[old.Name] == 0 || now[old.Name] == before[old.Name] {
		d.t.Errorf("members %v, were %v: %s is another machine now", now, before, old.Name)
	}
	for name, id := range before {
		if name != old.Name && now[name] != id {
			d.t.Errorf("the member on %s is %s, was %s", name, now[name], id)
		}
	}
}

// Settings roll one member at a time with one change of leadership; 3.7 goes to 3.6
// by etcd's own downgrade and back; what no node can run restarts nobody.
func TestRoll(t *testing.T) {
	ctx := rig.Context(t, 25*time.Minute)
	d := newDay(t, 3, 3)
	version := func(v string) func(*v1alpha1.EtcdCluster) bool {
		return func(c *v1alpha1.EtcdCluster) bool { return c.Status.Version == v }
	}
	term := d.term(ctx)
	d.k.Patch("etcd", `{"spec":{"settings":{"heartbeatMillis":200,"electionMillis":2000}}}`)
	d.runs(3, func(*v1alpha1.EtcdCluster) bool { return d.args(ctx, "--heartbeat-interval=200") == 3 })
	if now := d.term(ctx); now > term+2 {
		t.Errorf("the roll changed raft's term from %d to %d: more than one change of leadership", term, now)
	}

	for _, v := range []string{"3.6.16", "3.7.3"} {
		d.k.Patch("etcd", fmt.Sprintf(`{"spec":{"version":%q}}`, v))
		d.runs(3, version(v))
	}

	// U3: refused by the API itself, and a binary that nobody has before anything is restarted.
	if out, err := d.k.Kubectl("", "-n", "kube-system", "patch", "etcdcluster", "etcd", "--type=merge", "-p",
		`{"spec":{"version":"3.5.30"}}`); err == nil || !strings.Contains(out, "one minor version at a time") {
		t.Errorf("a skipped minor: %v %s", err, out)
	}
	d.k.Patch("etcd", `{"spec":{"version":"3.7.9"}}`)
	d.k.Await("etcd", slow, "the missing binary to be named", says(v1alpha1.ConditionDegraded, "True", "RollUnfit"))
	d.k.Patch("etcd", `{"spec":{"version":"3.7.3"}}`)
	d.runs(3, version("3.7.3"))
	d.end(ctx, 30)
}

// term is raft's, of the leader.
func (d *day) term(ctx context.Context) uint64 {
	var term uint64
	for _, n := range d.Look(ctx).Nodes {
		if n.Obs == nil {
			continue
		}
		if sl := n.Obs.SlotOf(wire.SlotMember); sl != nil && sl.Etcd != nil && sl.Etcd.Term > term {
			term = sl.Etcd.Term
		}
	}
	return term
}

// args counts the members whose process has an argument.
func (d *day) args(ctx context.Context, arg string) (n int) {
	for _, nv := range d.Look(ctx).Nodes {
		if nv.Obs != nil && slices.Contains(nv.Obs.SlotOf(wire.SlotMember).Process.Args, arg) {
			n++
		}
	}
	return n
}
