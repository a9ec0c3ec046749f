package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/internal/thisnode"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"

	"github.com/spf13/cobra"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/restore"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/seedbuild"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/version"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

func (a *app) seedCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "seed", Short: "Build a seed from existing data",
		Long: `seed builds a seed, an etcd with a single member, from existing data.`}
	cmd.AddCommand(a.seedBuildCmd())
	return cmd
}

type seedFlags struct {
	from, output string
	o            seedbuild.Options
	yes, dryRun  bool
	thisnode.SeedArchive
	other string // whose log completes the directory's own
}

const seedBuildHelp = `WARNING: never start what build makes while members of the old cluster still
run. You would have two clusters that both accept writes. build does not check
this.

build makes the data directory of a seed from a stopped member's directory, a
snapshot file or an archive. 'bootstrap recover' does this for you; use build to
do it by hand.

It copies the database, replaces the members by a single new one with new IDs,
and keeps every entry of the log, acknowledged or not. An etcd of the data's own
minor version (3.5 to 3.7) replays the log. The revision is then 1,000,000,000
higher, with everything older compacted, and the apiservers' master leases are
dropped. The finished directory appears at --out in one step. You need free
space for twice the database and the log. The source is only read.

If the log of a directory ends too early, add what follows: from an archive
(--archive URL --complete), or from the log of another member (--complete-from).

If this node knows the identity of the source, build begins at once. If not, it
shows what it would build, and does so with --yes.

Exit codes:

    3  refused, for example because of an alarm, or because authentication is on`

func (a *app) seedBuildCmd() *cobra.Command {
	var f seedFlags
	cmd := &cobra.Command{
		Use:   "build --from DIR|snapshot:FILE|archive:URL --out DIR",
		Short: "Build a seed's data directory from a directory, a snapshot or an archive",
		Long:  seedBuildHelp,
		Example: `  bootstrap seed build --from /var/lib/etcd/data --out /var/lib/etcd/seed --dry-run
  bootstrap seed build --from snapshot:/backup/etcd.db --out /var/lib/etcd/seed --yes`,
		RunE: a.verb(func(ctx context.Context, _ []string) error { return a.seedBuild(ctx, f) }),
	}
	outputFlag(cmd, &f.output)
	bind(cmd, &f.from, "from", "build from this `SOURCE`: DIR, datadir:DIR, snapshot:FILE or archive:URL[@MOMENT]")
	bind(cmd, &f.Archive, "archive", "`URL` of the cluster's archive, for --complete and --epoch")
	bind(cmd, &f.Complete, "complete", "add to the log of a directory what only --archive has")
	bind(cmd, &f.other, "complete-from", "add what only another member's log has: its `DIR`, or agent:ADDRESS/member")
	bind(cmd, &f.Cluster, "cluster", "use the data of the cluster with `ID`, if the archive has several")
	bind(cmd, &f.Branch, "branch",
		"use the branch with `ID`, if an epoch of the archive has several; main is the first")
	bind(cmd, &f.Of, "archive-epoch", "`NUMBER` of the archive's epoch to use (default: this cluster's newest)")
	bind(cmd, &f.Epoch, "epoch", "claim this `NUMBER` in the archive as the seed's epoch; fails if it is taken")
	bind(cmd, &f.Key, "age-key", "open an encrypted archive with the age identity in `FILE`")
	a.seedTarget(cmd, &f, "out")
	bind(cmd, &f.o.ForEtcd, "for-etcd", "`VERSION` that will run the seed; data that is too old for it is upgraded")
	bind(cmd, &f.o.AcceptLoss, "accept-loss", "WARNING: accept a source that is known to lack acknowledged writes")
	bind(cmd, &f.o.SkipHashCheck, "skip-hash-check",
		"accept a snapshot file without a checksum, as of a copied database")
	bind(cmd, &f.dryRun, "dry-run", "print what would be built, and write nothing")
	bind(cmd, &f.yes, "yes", "build although this node does not know the identity of the source")
	return cmd
}

func (a *app) seedBuild(ctx context.Context, f seedFlags) error {
	if v := f.o.ForEtcd; v != "" && !strings.HasPrefix(version.MinorOf(strings.TrimPrefix(v, "v")), "3.") {
		return config.Usagef("--for-etcd: %q is no version of etcd, such as %s", v, version.Etcd)
	}
	if strings.HasPrefix(f.from, restore.SourcePrefix) {
		return a.seedFromArchive(ctx, f)
	}
	o, recorded, err := a.seedOptions(ctx, f)
	if err != nil {
		return err
	}
	if strings.Contains(f.Archive, "#") { // not ParseURL: an agent passes the URL that is stored
		return archive.ErrFragment
	}
	if f.Archive != "" {
		done, err := a.node().WithArchive(ctx, f.SeedArchive, &o)
		if err != nil {
			return err
		}
		defer done()
	}
	if f.other != "" {
		if o.From.Dir == "" {
			return config.Usagef("--complete-from completes a directory's log or an archive; a snapshot file has none")
		}
		if o.Other, err = a.node().OtherLog(f.other); err != nil {
			return err
		}
	}
	// Otherwise the source is read only once, by the build.
	if f.dryRun || !f.yes || !o.From.Exists() {
		if err := a.seedPlan(ctx, f, o, recorded); err != nil || f.dryRun {
			return err
		}
	}
	r, err := seedbuild.Build(ctx, o)
	if err != nil {
		return err
	}
	if f.output == "json" {
		return report.JSON(a.stdout, r)
	}
	a.printPlanText(r.Plan)
	a.printf("built %s in %.1f s: %d entries kept above %d, revision %d after %d, %d masterleases dropped, replayed "+
		"by etcd %s\n", r.Out,
		r.Seconds.Sum(), r.Last-r.Index, r.Index, r.Revision, r.RevisionBefore, len(r.Masterleases), r.Etcd)
	for _, c := range r.ClearedAlarms {
		a.printf("%s\n", report.Wrap(fmt.Sprintf("alarm %s of member %s cleared: %s", c.Type, c.MemberID, c.Why), 0))
	}
	return nil
}

// seedPlan prints what would be built. Without --dry-run, a source that this node does not know
// is then refused.
func (a *app) seedPlan(ctx context.Context, f seedFlags, o seedbuild.Options,
	recorded map[seedbuild.Identity]bool) error {
	plan, err := seedbuild.MakePlan(ctx, o)
	if err != nil {
		return err
	}
	known := plan.Old != (seedbuild.Identity{}) && recorded[plan.Old]
	if !f.dryRun && (known || f.yes) {
		return nil
	}
	if err := a.printPlan(f.output, plan); err != nil || f.dryRun {
		return err
	}
	return &wire.Refusal{Name: "NoRecordedIdentity", Found: "a source that this node does not know; its IDs are above",
		Want: "--yes, if this is the right data and every member of that cluster is stopped", Cites: "I9"}
}

// seedOptions completes the flags with what this node's state says.
func (a *app) seedOptions(ctx context.Context, f seedFlags) (seedbuild.Options, map[seedbuild.Identity]bool, error) {
	if f.from == "" || f.o.Out == "" {
		return f.o, nil, config.Usagef("--from and --out must both be given")
	}
	from, err := seedbuild.ParseSource(f.from)
	if err != nil {
		return f.o, nil, config.Usagef("--from: %w", err)
	}
	o, recorded, err := a.seedMade(ctx, f.o)
	o.From = from
	return o, recorded, err
}

// seedMade describes the new seed, without its source.
func (a *app) seedMade(ctx context.Context, o seedbuild.Options) (seedbuild.Options,
	map[seedbuild.Identity]bool, error) {
	o.Log, o.EtcdBinary, o.QuotaBytes = a.log, a.set.EtcdBinary, a.set.Etcd.QuotaBytes
	return a.node().Seed(ctx, o)
}

func (a *app) printPlan(output string, p seedbuild.Plan) error {
	if output == "json" {
		return report.JSON(a.stdout, p)
	}
	a.printPlanText(p)
	return nil
}

func (a *app) printPlanText(p seedbuild.Plan) {
	a.printf("from      %s\n", p.From)
	if p.Old.MemberID != 0 {
		a.printf("is        member %s %s of cluster %s\n", p.Old.MemberID, p.Evidence.MemberName, p.Old.ClusterID)
	}
	a.printf("becomes   member %s of cluster %s, in %s\n", p.New.MemberID, p.New.ClusterID, p.Out)
	a.printf("data      etcd %s, database %s at entry %d, revision %d\n", p.Minor, report.Bytes(p.Evidence.DBSize),
		p.Index, p.Evidence.Revision)
	a.printf("log kept  %s\n", report.Tail(p.Kept))
	for _, r := range p.Replaced {
		a.printf("emptied   entry %d: %s\n", r.Index, r.Why)
	}
	a.printf("space     %s needed, %s free\n", report.Bytes(p.NeedBytes), report.Bytes(p.FreeBytes))
	for _, l := range p.Losses {
		a.printf("may lack  %s\n", strings.TrimSpace(report.Wrap(l, 10)))
	}
}
