package operator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
)

const (
	// scoutEvery is how often a node is asked that nobody needs. One that is switched off costs two seconds.
	scoutEvery = 30 * time.Second
	// scoutsAtOnce bounds the connections where a selector matches a great many Nodes.
	scoutsAtOnce = 32
	// giveUpAfter is how long a node that was to join may be unfit before another one is taken.
	giveUpAfter = 15 * time.Second
)

// sight is what was found when the agent of a node was last looked for.
type sight struct {
	address string // of its agent; empty if none answered
	unfit   string // why it cannot get a member
	lasts   bool   // it has been unfit for giveUpAfter

	asked     string // the addresses that were tried
	at, since time.Time
}

// toScout are the addresses of nodes that have no vote, and of silent ones whose Node says that they are elsewhere.
func (k known) toScout(matching []corev1.Node) map[string][]string {
	out := map[string][]string{}
	for i := range matching {
		n, old := &matching[i], named(k.recorded(), matching[i].Name)
		if old < 0 || !k.votes(n.Name) || k.agent(n.Name) == nil && !lists(n, k.recorded()[old]) {
			out[n.Name] = internalIPs(n)
		}
	}
	for _, n := range k.nodes() {
		if !k.votes(n.Name) && !slices.Contains(out[n.Name], n.Address) {
			out[n.Name] = append(out[n.Name], n.Address)
		}
	}
	return out
}

// scout renews the sights that are older than notBefore, and those of the nodes on record at every turn.
func (e *engine) scout(ctx context.Context, d *driver.Driver, matching []corev1.Node, now, notBefore time.Time) {
	k := known{stored: e.stored, view: e.view}
	wanted := k.toScout(matching)
	names := slices.Collect(maps.Keys(wanted))
	found := make([]sight, len(names))
	var g errgroup.Group
	g.SetLimit(scoutsAtOnce)
	for i, name := range names {
		was, asked := e.sights[name], fmt.Sprint(wanted[name], e.stored != nil)
		fresh := was.at.Equal(now) || !was.at.Before(notBefore) && named(k.nodes(), name) < 0
		if found[i] = was; fresh && was.asked == asked {
			continue
		}
		g.Go(func() error {
			s, n := sight{asked: asked, at: now, since: now}, d.Find(ctx, name, wanted[name])
			if n.Obs != nil {
				s.address = n.Ref.Address
			}
			if e.stored != nil {
				s.unfit = d.WhyUnfit(ctx, e.view, n)
			}
			if s.unfit != "" && was.unfit != "" {
				s.since, s.lasts = was.since, now.Sub(was.since) >= giveUpAfter
			}
			found[i] = s
			return nil
		})
	}
	_ = g.Wait() // none of them fails
	e.sights = map[string]sight{}
	for i, name := range names {
		e.sights[name] = found[i]
	}
}
