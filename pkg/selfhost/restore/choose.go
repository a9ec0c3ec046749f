package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/backup"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// The refusals of the choice: whose data is meant, and which past of it.
const (
	RefusedForeign = backup.RefusedForeign
	RefusedSeveral = "SeveralClusters"
	RefusedPasts   = "TwoPasts"
)

// MainBranch is what Options.Branch calls the first past of an epoch.
const MainBranch = "main"

// timeline finds the one that has the moment. Latest is the newest that is the cluster's own,
// or descends from it, and has a full snapshot: an epoch is written there before its seed is,
// and may have ended there. An earlier moment is looked for in what that one came from.
func (r *restorer) timeline(ctx context.Context) (*archive.Catalog, error) {
	all, err := r.o.Store.Timelines(ctx)
	if err != nil {
		return nil, err
	}
	own, err := r.choose(ctx, all)
	if err != nil {
		return nil, err
	}
	if r.o.Epoch > 0 {
		if len(own) == 0 { // says that it is missing
			t, err := r.o.Store.Timeline(ctx, r.o.Epoch)
			if err != nil {
				return nil, err
			}
			own = archive.Lineage{t}
		}
		return r.o.Store.Catalog(ctx, own[len(own)-1])
	}
	for i := len(own) - 1; i >= 0; i-- {
		begun, err := r.o.Store.Begun(ctx, own[i])
		if err != nil {
			return nil, err
		}
		if begun && r.o.To != (Target{}) {
			return r.earlier(ctx, all, past(all, own, own[i]))
		}
		if begun && r.looks {
			return r.o.Store.Latest(ctx, own[i])
		}
		if begun {
			return r.o.Store.Catalog(ctx, own[i])
		}
		r.passed = append(r.passed, fmt.Sprintf("%s, which began %s: nothing of it is in the archive", own[i],
			text.Time(own[i].Created)))
	}
	return nil, &wire.Refusal{Name: RefusedNothing, Found: fmt.Sprintf("%d timelines in %s, none with a full snapshot",
		len(all), r.o.Store.URL()),
		Want: "a timeline with one: `bootstrap archive list`"}
}

// choose is ours, with the second pasts settled. What its refusals say of a cluster's nodes is
// read only for them.
func (r *restorer) choose(ctx context.Context, all archive.Lineage) (archive.Lineage, error) {
	own, refusal := r.o.ours(all)
	if refusal != nil && refusal.Name == RefusedSeveral { // a number that was only taken is nobody's data
		begun := archive.Lineage{}
		for _, t := range all {
			has, err := r.o.Store.Begun(ctx, t)
			if err != nil {
				return nil, err
			}
			if has {
				begun = append(begun, t)
			}
		}
		if len(begun) > 0 {
			own, refusal = r.o.ours(begun)
		}
	}
	if refusal != nil {
		if _, named := r.o.ours(r.o.Store.Named(ctx, all)); named != nil {
			refusal = named
		}
		return nil, refusal
	}
	return r.settled(ctx, own)
}

// ours are the timelines that a restore may take, oldest first: those of the cluster that is
// on record, or that a person named, what descends from them, and what they came from.
func (o *Options) ours(all archive.Lineage) (own archive.Lineage, _ *wire.Refusal) {
	clusters := o.Clusters
	if o.Cluster != "" {
		clusters = []string{archive.ClusterID(o.Cluster)}
	}
	switch families := all.Families(); {
	case len(clusters) > 0:
		own = o.related(all, clusters)
	case o.Epoch > 0: // one number is one cluster's
		own = slices.Clone(all)
	case len(families) > 1:
		return nil, o.several(families)
	case len(families) == 1:
		own = families[0]
	}
	if len(own) == 0 && len(all) > 0 {
		return nil, o.foreign(all)
	}
	if o.Epoch > 0 {
		isOf := func(t archive.Timeline) bool { return t.Epoch == o.Epoch }
		if !slices.ContainsFunc(own, isOf) && slices.ContainsFunc(all, isOf) {
			return nil, o.foreign(slices.DeleteFunc(slices.Clone(all), func(t archive.Timeline) bool {
				return !isOf(t)
			}))
		}
		own = slices.DeleteFunc(own, func(t archive.Timeline) bool { return !isOf(t) })
	}
	slices.SortStableFunc(own, func(a, b archive.Timeline) int { return cmp.Compare(a.Epoch, b.Epoch) })
	return own, nil
}

func (o *Options) related(all archive.Lineage, clusters []string) (own archive.Lineage) {
	for _, t := range all {
		if !all.Descends(t, clusters...) {
			continue
		}
		for _, of := range all.Line(t) {
			if !slices.ContainsFunc(own, of.Same) {
				own = append(own, of)
			}
		}
	}
	return own
}

// past are the timelines in which an earlier moment is looked for, newest first: what t came
// from, and what the cluster had beside that, and gave up when it went back further.
func past(all, own archive.Lineage, t archive.Timeline) []archive.Timeline {
	out := all.Line(t)
	for _, o := range own {
		if o.Epoch <= t.Epoch && !slices.ContainsFunc(out, o.Same) {
			out = append(out, o)
		}
	}
	slices.SortStableFunc(out, func(a, b archive.Timeline) int {
		return cmp.Or(cmp.Compare(b.Epoch, a.Epoch), b.Created.Compare(a.Created))
	})
	return out
}

// earlier finds the epoch that a moment is in: the newest that had begun by then.
func (r *restorer) earlier(ctx context.Context, all archive.Lineage, line []archive.Timeline) (*archive.Catalog,
	error) {
	for _, t := range line {
		if c, err := r.has(ctx, t); c != nil || err != nil {
			return c, err
		}
	}
	refusal := &wire.Refusal{Name: RefusedNothing, Found: fmt.Sprintf("%s begins after %s", line[len(line)-1],
		r.o.To.Text()), Want: "a later moment" + r.begins(ctx, line)}
	for i := len(all) - 1; i >= 0; i-- {
		if slices.ContainsFunc(line, all[i].Same) {
			continue
		}
		if c, err := r.has(ctx, all[i]); c != nil && err == nil {
			refusal.Found += fmt.Sprintf("; %s has it, from which this one does not come", all[i])
			flags := "--cluster " + text.Word(all[i].ClusterID)
			if !r.o.AsSource {
				flags = fmt.Sprintf("--epoch %d %s", all[i].Epoch, flags)
			}
			refusal.Want += "; or that epoch's data: " + flags
			break
		}
	}
	return nil, refusal
}

// has is a timeline's catalog where one of its full snapshots is of the moment or before it.
func (r *restorer) has(ctx context.Context, t archive.Timeline) (*archive.Catalog, error) {
	to := r.o.To
	if !to.Time.IsZero() && t.Created.After(to.Time) {
		return nil, nil
	}
	c, err := r.o.Store.Catalog(ctx, t)
	if err != nil {
		return nil, err
	}
	for _, f := range c.Fulls {
		switch {
		case to.Index > 0 && f.Last > to.Index, to.Index == 0 && to.Revision > 0 && f.Revision > to.Revision:
			return nil, nil
		case to.Time.IsZero():
			return c, nil
		}
		h, err := r.o.Store.ReadHeader(ctx, t, f)
		if archive.Is(err, archive.Damaged, archive.Foreign, archive.Missing) {
			continue // whoever restores says so
		}
		if err != nil || len(h.Checkpoints) > 0 && !h.Checkpoints[0].Time.After(to.Time) {
			return c, err
		}
	}
	return nil, nil
}

// foreign refuses an archive, or an epoch of it, that is of another cluster than the one on record.
func (o *Options) foreign(of archive.Lineage) *wire.Refusal {
	has, flags := archive.Choices(of.Families())
	where := "the archive"
	if o.Store != nil {
		where = o.Store.URL()
	}
	if o.Cluster != "" {
		return &wire.Refusal{Name: RefusedForeign, Found: fmt.Sprintf("nothing of cluster %s in %s, which has %s",
			o.Cluster, where, strings.Join(has, ", and ")), Want: strings.Join(flags, " or "), Cites: "I1"}
	}
	return &wire.Refusal{Name: RefusedForeign, Found: fmt.Sprintf("%s has %s, and this is cluster %s, %s", where,
		strings.Join(has, ", and "), o.Clusters[0], archive.NodesText(o.Nodes)),
		Want: "this cluster's own archive. Only if the other cluster's data is to replace this one's: " +
			strings.Join(flags, " or "), Cites: "I1"}
}

// several refuses to guess where nothing is on record.
func (o *Options) several(families []archive.Lineage) *wire.Refusal {
	has, flags := archive.Choices(families)
	return &wire.Refusal{Name: RefusedSeveral, Found: fmt.Sprintf("the data of %d clusters: %s", len(has),
		strings.Join(has, "; ")), Want: "the one that is meant: " + strings.Join(flags, " or "), Cites: "I1"}
}

// clustersOf are the IDs of a timeline's line, itself first.
func clustersOf(all archive.Lineage, t archive.Timeline) (out []string) {
	add := func(id string) {
		if !slices.Contains(out, id) {
			out = append(out, id)
		}
	}
	for _, o := range all.Line(t) {
		if add(o.ClusterID); o.Left != nil {
			add(o.Left.ClusterID)
		}
	}
	return out
}
