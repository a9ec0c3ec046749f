//go:build cases || sweep

package operatorcases

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/lab"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/test/rig"
)

// Accidents while members come and go, on one cluster of five nodes and three
// members; each begins where the one before ended.
func TestAccidentsOfMembers(t *testing.T) {
	ctx := rig.Context(t, 25*time.Minute)
	d := dayOn(t, rig.Up(t, 5), 5, 3)
	for _, a := range []struct {
		name string
		do   func(context.Context, *day)
	}{{"agent of a newer version", newerAgent}, {"a member down in a growth (M17)", downInGrowth},
		{"a member down in a shrinking (M5)", downInShrinking},
		{"the leader's Node under deletion", leaderDeleted}, {"a slow agent among fast ones", slowAgent}} {
		began := time.Now()
		if !t.Run(a.name, func(t *testing.T) {
			whole := d.t
			d.t = t
			t.Cleanup(func() { d.t = whole })
			d.In(t)
			a.do(ctx, d)
		}) {
			t.FailNow()
		}
		t.Logf("%s: %.0f s", a.name, time.Since(began).Seconds())
	}
	d.end(ctx, 60)
	allGone(ctx, d)
}

// newer serves what an agent of a later version would answer, at a node's address.
func newer(t *testing.T, n *lab.Node) (stop func()) {
	t.Helper()
	conf, err := pki.ServerConfig(n.PKIDir())
	rig.Must(t, err)
	s := &http.Server{Addr: n.Ref.HostPort(wire.DefaultPorts.Agent), TLSConfig: conf, ErrorLog: log.New(io.Discard, "",
		0),
		Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"v":%d,"ok":true,"slots":"of another form"}`, wire.V+1)
		})}
	ended := make(chan error, 1)
	go func() { ended <- s.ListenAndServeTLS("", "") }()
	stop = func() {
		_ = s.Close()
		<-ended
	}
	t.Cleanup(func() { _ = s.Close() })
	return stop
}

// What an agent of a newer version says is not guessed at: refused by name, and
// nothing is done until there is one that this operator understands.
func newerAgent(ctx context.Context, d *day) {
	was, n := d.seen(ctx), d.Nodes[4]
	rig.Must(d.t, n.Kill("agent"))
	stop := newer(d.t, n)
	since := time.Now()
	d.k.Patch("etcd", `{"spec":{"size":5}}`)
	d.k.Await("etcd", slow, "the newer agent to be named", func(c *v1alpha1.EtcdCluster) bool {
		cond := meta.FindStatusCondition(c.Status.Conditions, v1alpha1.ConditionDegraded)
		return says(v1alpha1.ConditionDegraded, "True", "NotEnoughNodes")(c) &&
			strings.Contains(cond.Message, "NewerVersion") && strings.Contains(cond.Message, n.Name)
	})
	d.unchanged(ctx, 3*time.Second, was, "an agent is of a newer version")
	if did := d.did(since, "RegisterLearner"); len(did) > 0 {
		d.t.Errorf("registered at %v", did)
	}
	d.k.Patch("etcd", `{"spec":{"size":3}}`)
	stop()
	rig.Must(d.t, n.StartAgent())
	rig.Must(d.t, d.AwaitAgents(ctx, d.Nodes...))
	d.runs(3)
}

// paused stops a follower's process, so that it is up and does not serve.
func (d *day) paused(ctx context.Context, c *v1alpha1.EtcdCluster) (n *lab.Node, resume func()) {
	d.t.Helper()
	for _, m := range c.Status.Members {
		if m.Node != c.Status.Leader && m.Node != d.Nodes[0].Name { // that one's key is this test's
			n = d.Nodes[d.node(m.Node)]
		}
	}
	rig.Must(d.t, n.Signal("member", syscall.SIGSTOP))
	over := false
	resume = func() {
		if !over {
			over = true
			rig.Must(d.t, n.Signal("member", syscall.SIGCONT))
		}
	}
	d.t.Cleanup(resume)
	d.Eventually(slow, n.Name+" not to serve", func() (bool, string) {
		obs := d.Look(ctx).Node(n.Name).Obs
		return obs != nil && obs.SlotOf(wire.SlotMember).Process.State != wire.ProcServing, "it serves"
	})
	return n, resume
}

// namesNotServing: the refusal is told with the node.
func namesNotServing(node string) func(*v1alpha1.EtcdCluster) bool {
	return func(c *v1alpha1.EtcdCluster) bool {
		cond := meta.FindStatusCondition(c.Status.Conditions, v1alpha1.ConditionProgressing)
		return c.Status.ObservedGeneration == c.Generation && cond != nil && cond.Reason == "NotServing" &&
			strings.Contains(cond.Message, node)
	}
}

func downInGrowth(ctx context.Context, d *day) {
	c, err := d.k.Get("etcd")
	rig.Must(d.t, err)
	n, resume := d.paused(ctx, c)
	since := time.Now()
	d.k.Patch("etcd", `{"spec":{"size":5}}`)
	d.k.Await("etcd", slow, "the member that is down to be named", namesNotServing(n.Name))
	time.Sleep(2 * time.Second) // turns in which nothing may be promoted
	if v := voters(ctx, d.Lab); v != 3 || len(d.did(since, "PromoteLearner")) > 0 {
		d.t.Errorf("%d voters while %s is down", v, n.Name)
	}
	resume()
	d.runs(5)
}

func downInShrinking(ctx context.Context, d *day) {
	c, err := d.k.Get("etcd")
	rig.Must(d.t, err)
	was := d.seen(ctx)
	n, resume := d.paused(ctx, c)
	d.k.Patch("etcd", `{"spec":{"size":3}}`)
	d.k.Await("etcd", slow, "the member that is down to be named", namesNotServing(n.Name))
	d.unchanged(ctx, 3*time.Second, was, n.Name+" is down")
	resume()
	d.runs(3)
	if now := d.seen(ctx); now[n.Name] != 0 {
		d.t.Errorf("%s was down, and others went: %v", n.Name, now)
	}
}

// A Node under deletion asks for the removal of its member; that one leads, and
// there is a spare: grown first, leadership moved, then removed.
func leaderDeleted(ctx context.Context, d *day) {
	c, err := d.k.Get("etcd")
	rig.Must(d.t, err)
	gone, id := d.Nodes[d.node(c.Status.Leader)], d.seen(ctx)[c.Status.Leader]
	d.k.PatchNode(gone.Name, `{"metadata":{"finalizers":["example.org/held"]}}`)
	since := time.Now()
	_, failed, _ := d.w.Counts()
	d.w.Gap()
	d.k.DeleteNode(gone.Name)
	d.runs(3, func(c *v1alpha1.EtcdCluster) bool {
		return !slices.ContainsFunc(c.Status.Members, func(m v1alpha1.MemberStatus) bool { return m.Node == gone.Name })
	})
	_, after, errs := d.w.Counts()
	d.t.Logf("%s led and left after %.1f s: %d writes failed %v", gone.Name, time.Since(since).Seconds(), after-failed,
		errs)
	if after-failed > 10 {
		d.t.Errorf("%d writes failed", after-failed)
	}
	moved := false
	for _, e := range d.journals(since) {
		moved = moved || e.Step == "MoveLeader" && e.Outcome == "ok"
		if away := deed(e, "RemoveMember") || deed(e, "StopMember"); away && e.Outcome == "begun" &&
			strings.Contains(e.Why, id.String()) && !moved {
			d.t.Errorf("%s of %s before leadership was moved", e.Step, id)
		}
	}
	if !moved {
		d.t.Error("nobody moved leadership")
	}
	d.k.PatchNode(gone.Name, `{"metadata":{"finalizers":null}}`)
	d.Eventually(slow, "the Node to go", func() (bool, string) {
		_, err := d.k.Kubectl("", "get", "node", gone.Name)
		return err != nil, "it is there"
	})
	d.k.AddNode(gone.Name, gone.Ref.Address)
}

// One agent stands still for five seconds again and again: nothing is concluded
// from it, and a growth over it ends well.
func slowAgent(ctx context.Context, d *day) {
	was, n := d.seen(ctx), d.Nodes[1]
	stop, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for {
			_ = n.Signal("agent", syscall.SIGSTOP)
			select {
			case <-stop:
			case <-time.After(5 * time.Second):
			}
			_ = n.Signal("agent", syscall.SIGCONT)
			select {
			case <-stop:
				return
			case <-time.After(4 * time.Second):
			}
		}
	}()
	over := false
	end := func() {
		if !over {
			over = true
			close(stop)
			<-ended
		}
	}
	d.t.Cleanup(end)
	since := time.Now()
	d.k.Patch("etcd", `{"spec":{"size":5}}`)
	d.runs(5)
	end()
	rig.Must(d.t, d.AwaitAgents(ctx, d.Nodes...))
	now := d.seen(ctx)
	for name, id := range was {
		if now[name] != id {
			d.t.Errorf("the member on %s is %s, was %s", name, now[name], id)
		}
	}
	if did := d.did(since, "RemoveMember"); len(did) > 0 {
		d.t.Errorf("members were removed: %v", did)
	}
	if sp := d.Look(ctx).Spec; slices.ContainsFunc(sp.Leaving, func(l wire.Leaving) bool { return l.Lost != "" }) {
		d.t.Errorf("counts as lost: %+v", sp.Leaving)
	}
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// O1: every member is dead and its disk wiped, and with them the API. Nobody makes
// anything in their place; the operator says so by name, and waits.
func allGone(ctx context.Context, d *day) {
	d.k.Kill()
	d.LoseDirectory(d.Nodes...)
	for end := time.Now().Add(8 * time.Second); time.Now().Before(end); time.Sleep(time.Second) {
		v := d.Look(ctx)
		if v.Members != nil {
			d.t.Fatalf("a list of members out of nothing: %+v", v.Members)
		}
		for _, nv := range v.Nodes {
			if nv.Obs == nil {
				continue
			}
			for _, sl := range nv.Obs.Slots {
				// up for a moment is one that its gate refuses
				if sl.Process.State == wire.ProcServing || sl.Class == wire.ClassWhole {
					d.t.Fatalf("%s: its %s slot is %s, process %s", nv.Ref.Name, sl.Slot, sl.Class, sl.Process.State)
				}
			}
		}
	}
	for _, n := range d.Nodes {
		for _, slot := range []wire.Slot{wire.SlotMember, wire.SlotSeed} {
			if wal := filepath.Join(n.Identity().SlotDir(slot), "member", "wal"); exists(wal) {
				d.t.Errorf("made in place of what was lost: %s", wal)
			}
		}
	}
	d.Eventually(slow, "the operator to say that all members are lost", func() (bool, string) {
		return d.op.Said(driver.AllMembersLost), "it does not"
	})
	if d.op.Ended() {
		d.t.Error("the operator ended")
	}
}
