package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"

	"github.com/spf13/cobra"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/restore"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

func (a *app) archivePruneCmd() *cobra.Command {
	var f archiveFlags
	var r archive.Retention
	var dry bool
	var cluster string
	cmd := &cobra.Command{
		Use:   "prune [--url URL] --keep-…",
		Short: "Delete old data from an archive",
		Long: `WARNING: prune deletes data from the archive for good. Look at --dry-run first:
it shows what would go, and why the rest stays.

You say what stays; everything else goes:
- --keep-window: every moment of this time, counted back from the last one, can
  still be restored.
- --keep-hourly, --keep-daily, --keep-weekly: of older data, the last full
  snapshot of each of so many hours, days and weeks.

The rules apply to each epoch by itself. An archive that gets no new data does
not become empty. Before a full snapshot counts, prune reads all of it and
checks it. A wrong clock deletes nothing: a time far from the others does not
count, and prune names it.

These always stay: what is needed to restore the end of an epoch, and, without
--ordered-too, the full snapshots that an EtcdSnapshot asked for and the last
one before an upgrade or the removal of a member. On a node, prune touches only
the data of the node's own cluster.

'bootstrap archive set' takes the same rules, and the agents then apply them by
themselves.`,
		Example: `  bootstrap archive prune --keep-window 48h --keep-daily 14 --keep-weekly 8 --dry-run`,
		RunE:    a.verb(func(ctx context.Context, _ []string) error { return a.archivePrune(ctx, f, r, cluster, dry) }),
	}
	f.bind(cmd)
	fl := cmd.Flags()
	a.set.Bind(fl, config.State)
	bind(cmd, &r.Window, "keep-window", "keep every moment of this `TIME`, such as 48h")
	bind(cmd, &r.Hourly, "keep-hourly", "keep one full snapshot for each of `NUMBER` hours")
	bind(cmd, &r.Daily, "keep-daily", "keep one full snapshot for each of `NUMBER` days")
	bind(cmd, &r.Weekly, "keep-weekly", "keep one full snapshot for each of `NUMBER` weeks")
	bind(cmd, &r.Ordered, "ordered-too", "also apply the rules to full snapshots that somebody asked for")
	bind(cmd, &cluster, "cluster", "delete data of the cluster with `ID` (default: this node's; elsewhere all)")
	bind(cmd, &dry, "dry-run", "show what would go, and delete nothing")
	return cmd
}

func (a *app) archivePrune(ctx context.Context, f archiveFlags, r archive.Retention, cluster string, dry bool) error {
	if r.Window < 0 || min(r.Hourly, r.Daily, r.Weekly) < 0 {
		return config.Usagef("--keep-…: nothing below 0")
	}
	if r.KeepAll() {
		return config.Usagef("say what is to stay, with --keep-window, --keep-hourly, --keep-daily or --keep-weekly")
	}
	s, err := a.openOwn(ctx, &f)
	if err != nil {
		return err
	}
	defer s.Close()
	out := struct {
		V         int               `json:"v"`
		DryRun    bool              `json:"dryRun"`
		Timelines []archive.Pruning `json:"timelines"`
	}{1, dry, []archive.Pruning{}}
	clusters, err := a.prunes(ctx, s, cluster)
	if err != nil {
		return err
	}
	err = s.RetainOf(ctx, clusters, r, dry, func(p archive.Pruning) {
		if f.out != "json" {
			a.printPruning(p, dry)
		}
		out.Timelines = append(out.Timelines, p)
	})
	if err == nil && f.out == "json" {
		return report.JSON(a.stdout, out)
	}
	return err
}

// prunes returns the IDs of the cluster whose data is pruned: the one that was named, else this
// node's. On a machine that is no node, all data is pruned.
func (a *app) prunes(ctx context.Context, s *archive.Store, cluster string) ([]string, error) {
	clusters := a.node().Clusters()
	if cluster != "" {
		clusters = []string{archive.ClusterID(cluster)}
	}
	all, err := s.Timelines(ctx)
	if err != nil || len(clusters) == 0 || len(all) == 0 || len(archive.Lineage(all).Related(clusters...)) > 0 {
		return clusters, err
	}
	has, flags := archive.Choices(s.Named(ctx, all).Families())
	return nil, &wire.Refusal{Name: restore.RefusedForeign, Cites: "I1",
		Found: fmt.Sprintf("no data of cluster %s in %s, which has the data of %s", clusters[0], s.URL(),
			strings.Join(has, ", and of ")),
		Want: "this node's own archive; to delete the other cluster's data, " + strings.Join(flags, " or ")}
}

func (a *app) printPruning(p archive.Pruning, dry bool) {
	a.sayf("%s\n", p.Timeline)
	for _, b := range p.Bad {
		a.sayf("  BAD   %s: it does not count\n", b)
	}
	for _, d := range p.Doubt {
		a.sayf("  CLOCK %s: nothing goes for it\n", d)
	}
	if p.Anchor == nil {
		a.printf("  nothing goes: no full snapshot is proved to lead to its end\n")
		return
	}
	for _, k := range p.Keep {
		a.printf("  keep  %s, revision %d: %s\n", text.Time(k.Written), k.Revision, k.Why)
	}
	word := "deleted"
	if dry {
		word = "would go"
	}
	fulls := 0
	for _, o := range p.Drop {
		if o.Kind == archive.KindFull {
			fulls++
		}
	}
	a.printf("  %s: %d full snapshots and %d segments, %s\n", word, fulls, len(p.Drop)-fulls, report.Bytes(p.Bytes))
}
