package operator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// world is what one turn read from the API, all of it anew.
type world struct {
	clusters  []v1alpha1.EtcdCluster // oldest first
	snapshots []v1alpha1.EtcdSnapshot
	nodes     map[string][]corev1.Node // by selector, so that a thousand workers are not read
	exist     map[string]pivot.Tri     // Nodes asked for by name
	api       string                   // UID of kube-system
	id        identity
	idErr     error
}

// turnAll is one turn over every object; it returns the pause before the next.
func (o *Operator) turnAll(ctx context.Context) time.Duration {
	if !o.works() {
		o.hindrances.clear(readingObjects, havingCertificate, writingStatus)
		if o.yields() { // not before: with the API away nobody leads, and a run goes on
			o.stopRuns("another operator leads")
		} else {
			o.lookAway(ctx)
		}
		return whileAway
	}
	w, err := o.read(ctx)
	o.hindrances.note(readingObjects, ReasonReadsRefused, shutOut(err), o.cfg.Now())
	if err != nil {
		o.hindrances.clear(writingStatus)
		if ctx.Err() == nil && o.cfg.Now().Sub(o.awaySay) > time.Minute {
			o.awaySay = o.cfg.Now()
			o.log.Warn("the API does not answer; nothing new is begun, what is under way goes on", "error", err)
		}
		o.lookAway(ctx)
		return whileAway
	}
	if !o.awaySay.IsZero() {
		o.awaySay = time.Time{}
		o.log.Info("the API answers again")
	}
	o.readAPI.Store(true)
	o.hindrances.note(havingCertificate, ReasonNoCertificate, w.idErr, o.cfg.Now())
	o.forget(w)
	pause := o.turnEach(ctx, w)
	if err := o.answerElsewhere(ctx); err != nil { // the rights of the first release do not reach there
		o.log.Debug("objects in other namespaces are not answered", "error", err)
	}
	return pause
}

// turnEach is the turn of each object in the operator's namespace.
func (o *Operator) turnEach(ctx context.Context, w *world) time.Duration {
	pause := o.cfg.LookEvery
	var unwritten error
	var older []claim
	var turns []*turn
	for i := range w.clusters {
		c := &w.clusters[i]
		t, e := o.turn(ctx, w, c, older)
		if ctx.Err() != nil {
			return pause
		}
		older, turns = append(older, claimOf(t, e)), append(turns, t)
		if e.working() || !t.done() && t.dec.Step == nil && t.dec.Waits() || t.refusal == nil && t.dec.Step != nil &&
			!t.done() {
			pause = whileWorking
		}
		o.tell(e, t)
		if err := o.writeStatus(ctx, e, t); err != nil {
			o.log.Warn("status not written; the next turn tries again", "etcdcluster", e.name.String(), "error", err)
			pause = whileWorking
			unwritten = fmt.Errorf("the status of EtcdCluster %s is out of date: %w", c.Name, err)
		}
	}
	o.hindrances.note(writingStatus, ReasonWritesRefused, unwritten, o.cfg.Now())
	if w.idErr == nil {
		o.keepAudience(w.id)
		if err := o.snapshots(ctx, w, turns); err != nil {
			o.log.Warn("snapshots that were asked for wait for the next turn", "error", err)
		}
		o.renew(ctx, w)
	}
	return pause
}

// read gets everything from the API; one deadline for all of it.
func (o *Operator) read(ctx context.Context) (*world, error) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	var list v1alpha1.EtcdClusterList
	// Without the CRD there are no objects.
	if err := o.api.List(ctx, &list, client.InNamespace(o.cfg.Namespace)); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("list EtcdClusters: %w", err)
	}
	w := &world{nodes: map[string][]corev1.Node{}, exist: map[string]pivot.Tri{},
		clusters: slices.DeleteFunc(list.Items, func(c v1alpha1.EtcdCluster) bool {
			return c.DeletionTimestamp != nil
		})}
	slices.SortFunc(w.clusters, func(a, b v1alpha1.EtcdCluster) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
	if len(w.clusters) == 0 {
		return w, nil
	}
	var asked v1alpha1.EtcdSnapshotList
	// An API that was given the other CRD alone goes on without this one.
	if err := o.api.List(ctx, &asked, client.InNamespace(o.cfg.Namespace)); err != nil && !meta.IsNoMatchError(err) &&
		!apierrors.IsNotFound(err) && !apierrors.IsForbidden(err) {
		return nil, fmt.Errorf("list EtcdSnapshots: %w", err)
	}
	w.snapshots = asked.Items
	for i := range w.clusters {
		sel := selector(&w.clusters[i].Spec)
		var nodes corev1.NodeList
		if err := o.api.List(ctx, &nodes, client.MatchingLabelsSelector{Selector: sel}); err != nil {
			return nil, fmt.Errorf("list Nodes: %w", err)
		}
		w.nodes[sel.String()] = nodes.Items
	}
	var ns corev1.Namespace
	if err := o.api.Get(ctx, types.NamespacedName{Name: "kube-system"}, &ns); err != nil {
		return nil, fmt.Errorf("read namespace kube-system: %w", err)
	}
	w.api = string(ns.UID)
	w.id, w.idErr = o.identity(ctx)
	if w.idErr != nil && ctx.Err() != nil {
		return nil, w.idErr
	}
	return w, nil
}

// forget ends the runs of objects that are gone. The members stay as they are.
func (o *Operator) forget(w *world) {
	for uid, e := range o.engines {
		if slices.ContainsFunc(w.clusters, func(c v1alpha1.EtcdCluster) bool { return c.UID == uid }) {
			continue
		}
		if e.working() {
			e.stop() // its engine goes when it has ended
			continue
		}
		e.close()
		delete(o.engines, uid)
		o.log.Info("EtcdCluster deleted; its members stay as they are", "etcdcluster", e.name.String())
		o.events.deleted(e.name, uid)
	}
}

func (o *Operator) stopRuns(why string) {
	for _, e := range o.engines {
		if e.working() {
			o.log.Info("run stopped", "etcdcluster", e.name.String(), "why", why)
			e.stop()
		}
	}
}

// claimOf an object is what it asks for and what its agents store: one that is
// refused keeps what it has.
func claimOf(t *turn, e *engine) claim {
	c := claim{name: t.object.Name, nodes: map[string]bool{}}
	if total(t.refusal) {
		return c
	}
	for _, n := range t.choice.nodes {
		c.nodes[n.Name] = true
	}
	if e.stored != nil {
		for _, n := range e.stored.Known() {
			c.nodes[n.Name] = true
		}
	}
	return c
}

// turn looks, decides whether the object is obeyed, and begins, keeps or stops a run.
func (o *Operator) turn(ctx context.Context, w *world, c *v1alpha1.EtcdCluster, older []claim) (*turn, *engine) {
	e := o.engines[c.UID]
	if e == nil {
		e = &engine{name: nameOf(c), silent: silence{}, ports: wire.DefaultPorts}
		e.ports.Agent = o.cfg.AgentPort
		o.engines[c.UID] = e
	}
	o.finish(e)
	if e.view != nil {
		e.readIn = e.view.Epoch.Number
	}
	t := &turn{object: c}
	want := o.judge(ctx, w, t, e, older)
	o.steer(e, t, w, want)
	t.broken = e.brokenLinks(ctx, t, o.cfg.Now())
	if t.done() {
		e.failed, e.failures, e.notBefore = "", 0, time.Time{}
		e.failing.note(driver.Event{Kind: driver.EventDone, Step: *t.dec.Step})
	}
	t.working, t.failed, t.stuck = e.working(), e.failed, e.failing.stuck()
	t.hindered = cmp.Or(o.hindrances.standing(writingLease), o.hindrances.standing(writingSecret))
	if t.working { // what it is at, rather than what a look in the middle of it suggests
		if d, ok := e.run.decision(); ok {
			t.dec = d
		}
	}
	return t, e
}

// settled: nobody has edited the object for a moment. Of edits in quick succession
// the last one counts, and no member is restarted or moved for the others. One that
// an operator took note of before this process began is settled.
func (o *Operator) settled(e *engine, c *v1alpha1.EtcdCluster) bool {
	now := o.cfg.Now()
	if first := e.generation == 0 && c.Status.ObservedGeneration == c.Generation; e.generation != c.Generation {
		if e.generation = c.Generation; !first {
			e.edited = now
		}
	}
	return now.Sub(e.edited) >= settle
}

// steer begins a run when there is something to do, and stops one that is about
// something else by now.
func (o *Operator) steer(e *engine, t *turn, w *world, want *wire.Spec) {
	if e.working() {
		if want == nil || t.object.Spec.Paused || !sameWant(e.run.want, *want) {
			o.log.Info("run stopped", "etcdcluster", e.name.String(), "why", "the object asks for something else")
			e.stop()
		}
		return
	}
	if e.run != nil || want == nil || t.object.Spec.Paused || t.dec.Step == nil || t.done() ||
		o.cfg.Now().Before(e.notBefore) || !o.settled(e, t.object) {
		return
	}
	o.start(e, t.object, w.id, *want, t.dec)
}
