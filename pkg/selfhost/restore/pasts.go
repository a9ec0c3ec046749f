package restore

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// onePast is one of several that an epoch has, since a machine was copied or put back to an
// older state: its timeline, and what was written last in it or in what went on from it.
type onePast struct {
	archive.Timeline
	end archive.Checkpoint
	// fits says how well what the agents noted agrees with it: excluded, possible or shown.
	fits fit
}

type fit int

const (
	excluded fit = iota
	possible
	shown
)

// noteSlack is how far an agent's notes, an archive's moments and two clocks may lie apart.
const noteSlack = 3 * time.Second

func (p onePast) id() string {
	if p.Branch == "" {
		return MainBranch
	}
	return p.Branch
}

// settled leaves one past of each epoch that has several, with what went on from it.
func (r *restorer) settled(ctx context.Context, own archive.Lineage) (archive.Lineage, error) {
	for {
		several := firstSplit(own)
		if several == nil {
			return own, nil
		}
		pasts := make([]onePast, len(several))
		for i, t := range several {
			pasts[i].Timeline = t
			if err := r.read(ctx, own, &pasts[i]); err != nil {
				return nil, err
			}
		}
		word := r.o.Branch // which may be of another epoch
		if slices.ContainsFunc(own, func(t archive.Timeline) bool { return t.Branch == word }) &&
			!slices.ContainsFunc(pasts, func(p onePast) bool { return p.id() == word }) {
			word = ""
		}
		i, refusal := latestPast(pasts, word)
		if refusal != nil {
			for i, t := range r.o.Store.Named(ctx, several) {
				pasts[i].Nodes = t.Nodes
			}
			_, refusal = latestPast(pasts, word)
			return nil, refusal
		}
		own = without(own, several, several[i])
	}
}

// firstSplit are the pasts of the newest epoch that has more than one; nil: none has.
func firstSplit(own archive.Lineage) (out []archive.Timeline) {
	for i := len(own) - 1; i >= 0; i-- {
		out = nil
		for _, t := range own {
			if t.Epoch == own[i].Epoch && t.ClusterID == own[i].ClusterID {
				out = append(out, t)
			}
		}
		if len(out) > 1 {
			return out
		}
	}
	return nil
}

// goesBy says through which past of an epoch a timeline's line leads; "-" through none.
func goesBy(own archive.Lineage, t archive.Timeline, of archive.Timeline) string {
	for _, o := range own.Line(t) {
		if o.Epoch == of.Epoch && o.ClusterID == of.ClusterID {
			return o.Branch
		}
	}
	return "-"
}

// without leaves out the pasts that were not chosen, and what went on from them. An earlier
// moment is still found in the one that the chosen one left (past).
func without(own archive.Lineage, several []archive.Timeline, chosen archive.Timeline) (out archive.Lineage) {
	for _, t := range own {
		if by := goesBy(own, t, chosen); by == "-" || by == chosen.Branch {
			out = append(out, t)
		}
	}
	return out
}

// read finds a past's end, and what the agents' notes say of it.
func (r *restorer) read(ctx context.Context, own archive.Lineage, p *onePast) error {
	c, err := r.o.Store.Latest(ctx, p.Timeline)
	if err != nil {
		return err
	}
	path, ok := c.PathTo(0)
	if !ok {
		return nil // it was only begun
	}
	if p.end, err = lastOf(ctx, r.o.Store, p.Timeline, path); err != nil {
		return err
	}
	p.fits = possible
	for _, m := range r.o.Noted {
		if m.Time.Before(p.Created) {
			continue
		}
		f, err := r.agrees(ctx, p, path, m)
		if err != nil {
			return err
		}
		if f != possible && p.fits != excluded {
			p.fits = f
		}
	}
	for _, t := range own { // what a recovery went on from is written on in the next epoch
		if t.Epoch > p.Epoch && goesBy(own, t, p.Timeline) == p.Branch && t.Created.After(p.end.Time) {
			p.end.Time = t.Created
		}
	}
	return nil
}

// agrees holds a note against what a past was at that time.
func (r *restorer) agrees(ctx context.Context, p *onePast, path archive.Path, m archive.Checkpoint) (fit, error) {
	before, after := archive.Checkpoint{}, p.end
	if from := m.Time.Add(-noteSlack); from.After(p.Created) {
		var err error
		if before, err = lastBefore(ctx, r.o.Store, p.Timeline, path, Target{Time: from}); isRefused(err,
			RefusedNothing) {
			err = nil
		}
		if err != nil {
			return possible, err
		}
	}
	if to := m.Time.Add(noteSlack); to.Before(p.end.Time) {
		var err error
		if after, err = lastBefore(ctx, r.o.Store, p.Timeline, path, Target{Time: to}); isRefused(err, RefusedNothing) {
			return possible, nil
		}
		if err != nil {
			return possible, err
		}
	}
	switch late := m.Time.Add(-noteSlack).After(p.end.Time); {
	case m.Index != 0 && m.Index < before.Index || m.Revision < before.Revision:
		return excluded, nil // this past had more by then, and a member forgets nothing
	case late || m.Index > after.Index || m.Revision > after.Revision:
		return possible, nil // a note may be of the highest that was ever seen
	}
	return shown, nil
}

func isRefused(err error, name string) bool {
	refused, ok := err.(*wire.Refusal)
	return ok && refused.Name == name
}

// latestPast chooses: a person's word, else the one that began when the others had ended (the
// machine was put back, and went on), else the only one that the agents' notes show.
func latestPast(ps []onePast, branch string) (int, *wire.Refusal) {
	if branch != "" {
		if i := slices.IndexFunc(ps, func(p onePast) bool { return p.id() == branch }); i >= 0 {
			return i, nil
		}
		return 0, twoPasts(ps, fmt.Sprintf("no branch %s of %s, which has ", branch, ps[0].Timeline))
	}
	var open []int
	for i, p := range ps {
		over := slices.ContainsFunc(ps, func(o onePast) bool {
			return o.Created.After(p.Created) && !p.end.Time.After(o.Created) && !o.end.Time.IsZero() &&
				o.fits != excluded
		})
		if !over && !p.end.Time.IsZero() {
			open = append(open, i)
		}
	}
	if len(open) == 0 { // nothing but beginnings
		return 0, nil
	}
	best := slices.MaxFunc(open, func(a, b int) int { return int(ps[a].fits) - int(ps[b].fits) })
	// A clock that runs ahead makes one's own past look excluded: only where a note shows one
	// and excludes all others is it a proof.
	if len(open) > 1 && (ps[best].fits != shown || slices.ContainsFunc(open, func(i int) bool {
		return i != best && ps[i].fits != excluded
	})) {
		return 0, twoPasts(ps, "")
	}
	return best, nil
}

func twoPasts(ps []onePast, found string) *wire.Refusal {
	var has, flags []string
	for _, p := range ps {
		said := fmt.Sprintf("%s, written from %s", p.id(), text.Time(p.Created))
		if !p.end.Time.IsZero() {
			said += fmt.Sprintf(" until %s, to revision %d", text.Time(p.end.Time), p.end.Revision)
		}
		has = append(has, said+" ("+archive.NodesText(p.Nodes.All())+")")
		flags = append(flags, "--branch "+text.Word(p.id()))
	}
	if found == "" {
		found = fmt.Sprintf("two pasts of epoch %d of cluster %s, both written since they parted (a machine was "+
			"copied, or an old state of it was started beside it): ", ps[0].Epoch, ps[0].ClusterID)
	}
	return &wire.Refusal{Name: RefusedPasts, Found: found + strings.Join(has, "; "),
		Want: "the one that people and apiservers worked with: " + strings.Join(flags, " or "), Cites: "I1"}
}
