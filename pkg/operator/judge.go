package operator

import (
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// mostLooks in one turn. A choice says whom to look at, and the look may change the choice.
const mostLooks = 4

// judge fills t and returns what the agents are to be driven towards; nil: nothing.
func (o *Operator) judge(ctx context.Context, w *world, t *turn, e *engine, older []claim) *wire.Spec {
	c := t.object
	if w.idErr != nil {
		t.refusal = &Refusal{Name: ReasonNoCertificate, Total: true, Found: w.idErr.Error(),
			Want: "ca.crt, tls.crt and tls.key of a driver in Secret " + o.cfg.Secret +
				". `bootstrap explain NoCertificate` on a node says how to get them"}
		return nil
	}
	now := o.cfg.Now()
	t.choice = o.choose(ctx, w, c, e, now)
	for looks := 1; ; looks++ {
		if t.refusal = claimed(c, t.choice.nodes, older); t.refusal != nil {
			return nil
		}
		before := e.stored
		want, refs := wantOf(c, w.api, t.choice, e.stored), t.choice.nodes
		if want.EtcdVersion == "" && e.stored != nil && e.stored.EtcdVersion != "" {
			want.EtcdVersion, want.Image = everyVoters(e.view) // none: as it is stored
		}
		if t.choice.refusal != nil || e.stored == nil {
			want, refs = wire.Spec{}, o.askable(ctx, w, c, e, now)
		}
		v, err := e.survey(ctx, o, w.id, refs, want)
		asked := t.choice
		t.choice = o.choose(ctx, w, c, e, now)
		if t.choice.same(asked) && (before == nil) == (e.stored == nil) {
			return o.obey(ctx, w, t, e, v, err, want, refs)
		}
		if looks == mostLooks { // it is told, and nothing is done on a choice that the last look contradicts
			o.obey(ctx, w, t, e, v, err, want, refs)
			return nil
		}
	}
}

// choose chooses with what is known by now. Nodes without a member are asked anew if one of them may be needed.
// Whoever counts as lost by the object's policy is left out only where another node can take the place.
func (o *Operator) choose(ctx context.Context, w *world, c *v1alpha1.EtcdCluster, e *engine, now time.Time) choice {
	nodes := w.nodes[selector(&c.Spec).String()]
	e.see(nodes)
	d := driver.New(o.driverConfig(e, w.id, nil))
	defer d.Close()
	k := known{stored: e.stored, view: e.view, seen: e.seen,
		exists: func(name string) pivot.Tri { return o.exists(ctx, w, name) }}
	with := func(notBefore time.Time) choice {
		e.scout(ctx, d, candidates(&c.Spec, nodes, nil), now, notBefore)
		k.sights = e.sights
		return choose(&c.Spec, nodes, k)
	}
	out := with(now.Add(-scoutEvery))
	if out.asks || e.silent.lost(&c.Spec, e.view, len(out.spares), now) != nil {
		out = with(now)
	}
	if k.silent = e.silent.lost(&c.Spec, e.view, out.usable, now); k.silent != nil {
		return choose(&c.Spec, nodes, k)
	}
	return out
}

// see notes which nodes on record have a Node. The agents cannot store that while one of them is silent.
func (e *engine) see(nodes []corev1.Node) {
	if e.stored == nil || e.readIn != e.view.Epoch.Number { // these Nodes may have been read before a restore
		e.seen = nil
		return
	}
	seen := map[string]bool{}
	for _, old := range e.stored.Known() {
		seen[old.Name] = e.seen[old.Name] || slices.ContainsFunc(nodes, func(n corev1.Node) bool {
			return n.Name == old.Name && lists(&n, old)
		})
	}
	e.seen = seen
}

// exists asks the API for a Node by name, once a turn; an error is no proof of
// anything (I4).
func (o *Operator) exists(ctx context.Context, w *world, name string) pivot.Tri {
	if known, asked := w.exist[name]; asked {
		return known
	}
	_, err := o.node(ctx, name)
	out := pivot.Unknown
	switch {
	case err == nil:
		out = pivot.Yes
	case apierrors.IsNotFound(err):
		out = pivot.No
	}
	w.exist[name] = out
	return out
}

// askable are nodes whose agents may know what is stored: those that match, and those that had a member by the
// object's status, since all of them may have lost their label. Silent ones are left out if any answers.
func (o *Operator) askable(ctx context.Context, w *world, c *v1alpha1.EtcdCluster, e *engine,
	now time.Time) []wire.NodeRef {
	if e.stored != nil && len(e.stored.Nodes) > 0 {
		return e.stored.Nodes
	}
	nodes := candidates(&c.Spec, w.nodes[selector(&c.Spec).String()], nil)
	for _, m := range c.Status.Members {
		if n, err := o.node(ctx, m.Node); err == nil {
			nodes = append(nodes, n)
		}
	}
	d := driver.New(o.driverConfig(e, w.id, nil))
	defer d.Close()
	e.scout(ctx, d, nodes, now, now)
	var answer, silent []wire.NodeRef
	for _, n := range nodes {
		if at := e.sights[n.Name].address; at != "" {
			answer = append(answer, wire.NodeRef{Name: n.Name, Address: at})
		} else if ips := internalIPs(&n); len(ips) > 0 {
			silent = append(silent, wire.NodeRef{Name: n.Name, Address: ips[0]})
		}
	}
	if answer == nil {
		return silent
	}
	return answer
}

func (o *Operator) node(ctx context.Context, name string) (n corev1.Node, err error) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	err = o.api.Get(ctx, types.NamespacedName{Name: name}, &n)
	return n, err
}

// obey says what is to be driven towards: the object's wish; where that is
// refused, what the agents store; nothing where the agents are not ours.
func (o *Operator) obey(ctx context.Context, w *world, t *turn, e *engine, v *driver.View, err error, want wire.Spec,
	refs []wire.NodeRef) *wire.Spec {
	var refused *driver.RefusedError
	if v == nil {
		return nil // the context's end
	}
	t.view = v
	if t.refusal = otherCluster(t.object, w.api, v); t.refusal != nil {
		return nil
	}
	t.past = fromThePast(t.object, v)
	t.differs = difference(wantOf(t.object, w.api, t.choice, v.Spec), v.Spec)
	switch {
	case t.past.is:
		t.refusal = &Refusal{Name: ReasonSpecFromThePast, Found: t.past.found,
			Want: "an edit, or an annotation that confirms it"}
	case t.choice.refusal != nil:
		t.refusal = t.choice.refusal
	default:
		if t.refusal = impossible(v); t.refusal == nil {
			t.refusal = o.othersArchive(ctx, w, e, v, want.Backup)
		}
	}
	if errors.As(err, &refused) {
		t.dec = pivot.Decision{Refusals: refused.Refusals}
		return nil
	}
	if t.refusal == nil {
		t.dec = e.look.Decide(v)
		return v.Wanted()
	}
	if v, err = e.survey(ctx, o, w.id, refs, wire.Spec{}); v == nil || err != nil {
		return nil
	}
	t.view, t.dec = v, e.look.Decide(v)
	return v.Wanted()
}

// othersArchive refuses a backup into another cluster's archive: what is stored stays.
func (o *Operator) othersArchive(ctx context.Context, w *world, e *engine, v *driver.View, b *wire.Backup) *Refusal {
	return e.whose.look(v, b, o.cfg.Now(), func(address string, b wire.Backup) (*wire.ArchiveSight, error) {
		c := agentclient.NewClient(w.id.tls, e.ports.Agent)
		defer c.Close()
		return c.BackupWhose(ctx, address, b)
	})
}
