package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/internal/sources"
	"github.com/etcd-selfhost/etcd-selfhost/internal/wanted"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

type recoverFlags struct {
	report.Asked
	yes, plan bool
	out       string
}

const recoverHelp = `recover brings etcd back after a majority of its members was lost.

Without --yes it changes nothing. It shows what is on the disk of each node,
whether a majority is really lost, which copy of the data is the best, what
would be lost, and the command to run next. Always read this plan first.

A majority counts as lost only if
- the agents prove it: data directories are gone from their disks, or damaged,
  or
- you declare nodes lost by name. Do so only if the machine is powered off or
  erased for good, or its disk is dead.
A node that does not answer proves nothing. If the data of a majority is still
there, those members have to be started, and recover makes no new cluster.

With --yes, recover makes a new cluster from the best copy, whose log ends last:
1. The agents promise a new epoch, so that the old cluster cannot start again,
   and stop their members. Then recover reads the data once more.
2. An agent builds a seed beside the best copy, with every entry of its log.
3. The other nodes adopt the new epoch, and a pivot adds the members again.
No directory is deleted: what is replaced moves to the attic. If recover is
interrupted, run it again, from any node. A node that was declared lost takes no
part until a spec names it again.

If no disk has a copy left, name another source with --from:

    snapshot:FILE      a snapshot of 'etcdctl snapshot save' on this node
    datadir:DIR        a copied data directory on this node
    archive:URL        an archive, at its latest moment
    archive:URL@time:2026-01-02T15:04:05Z
                       an archive at an earlier moment; also @revision:N, @index:N

All that was written after a snapshot or a copy is lost, so you have to add
--accept-loss. An archive lacks about the last second.

If the cluster has an archive, recover reads that too. It adds what no disk has
to the log of the best copy, and it is the source if no copy is left.

recover refuses data of another cluster, and names both. With --cluster ID it
takes that data in place of everything that this cluster had.

Data with authentication on, above its quota or with a CORRUPT alarm needs a
further flag. The plan names it before any member is stopped.

To go back to a source although no majority is proved lost, add
--despite-quorum: recover then stops every member first.

Exit codes:

    0  the plan can be carried out, or there is nothing to do
    3  something is missing; the plan says what, and what to do`

func (a *app) recoverCmd() *cobra.Command {
	var f recoverFlags
	cmd := &cobra.Command{
		Use:   "recover [--yes] [--declare-lost NODE]…",
		Short: "After a majority of members is lost: show what is left, and go on from it",
		Long:  recoverHelp,
		Example: `  # Show the plan, and change nothing
  bootstrap recover

  # Two machines are gone for good: show the plan, then do it
  bootstrap recover --declare-lost cp-2 --declare-lost cp-3
  bootstrap recover --declare-lost cp-2 --declare-lost cp-3 --yes

  # Every disk is lost
  bootstrap recover --from snapshot:/backup/etcd.db --accept-loss --yes
  bootstrap recover --from 'archive:s3://backups/etcd?region=eu-central-1' --yes`,
	}
	cmd.RunE = a.verb(func(ctx context.Context, _ []string) error { return a.recover(ctx, f) })
	fs := cmd.Flags()
	bind(cmd, &f.yes, "yes", "carry out the plan; without this flag nothing is changed")
	bind(cmd, &f.plan, "plan", "show the plan and change nothing (the default)")
	bind(cmd, &f.Req.Declared, "declare-lost", "WARNING: count `NODE` as lost: it is powered off or erased for good")
	bind(cmd, &f.From, "from", "use this `SOURCE`: a NODE, snapshot:FILE, datadir:DIR or archive:URL[@MOMENT]")
	bind(cmd, &f.Archive, "archive", "`URL` of the cluster's archive; none ignores it (default: as in the stored spec)")
	bind(cmd, &f.Key, "age-key", "open an encrypted archive with the age identity in `FILE` on this node")
	bind(cmd, &f.Cluster, "cluster", "WARNING: replace this cluster's data by that of the cluster with this `ID`")
	bind(cmd, &f.Branch, "branch",
		"use the branch with `ID`, if an epoch of the archive has several; main is the first")
	bind(cmd, &f.SkipHash, "skip-hash-check", "accept a snapshot file without a checksum, such as a copied database")
	bind(cmd, &f.Req.AcceptLoss, "accept-loss", "WARNING: accept the loss that the plan names or cannot rule out")
	bind(cmd, &f.Req.Despite, "despite-quorum", "WARNING: make a new cluster although no majority is proved lost")
	termFlags(fs, &f.Req.BuildTerms)
	outputFlag(cmd, &f.out)
	cmd.AddCommand(a.recoverReportCmd())
	for _, flag := range []string{"declare-lost", "from"} {
		a.completeNodes(cmd, flag, func(n wire.NodeRef) string { return n.Name })
	}
	a.clientFlags(cmd)
	return cmd
}

func (a *app) recover(ctx context.Context, f recoverFlags) error {
	if f.yes && f.plan {
		return config.Usagef("--plan only shows the plan, and --yes carries it out: leave out one of them")
	}
	if f.Req.QuotaBytes < 0 {
		return config.Usagef("--quota-bytes: %d is negative", f.Req.QuotaBytes)
	}
	if f.yes && f.out != "" {
		return config.Usagef("-o %s is only for the plan: leave out --yes", f.out)
	}
	c, err := a.client()
	if err != nil {
		return err
	}
	if err := a.sources().SettleFrom(ctx, &f.Asked); err != nil {
		return err
	}
	f.Req.Asking, f.Flags = a.asking, a.askedWith()
	cfg := c.Config(a.set, a.log)
	if !f.yes {
		f.Req.AcceptLoss, f.Req.Plan = true, true // in the plan it is said, and the command names the flag
		v, err := a.surveyed(ctx, cfg, &f)
		if err != nil {
			return err
		}
		if f.out == "json" {
			return a.out().Plan(f.Asked, v, f.out)
		}
		var plan strings.Builder
		err = report.Printer{Writer: &plan}.Plan(f.Asked, v, f.out)
		a.tellf("%s", plan.String())
		return err
	}
	if a.sources().ArchiveToRead(f.Asked) != "" || f.Req.Outside != nil {
		if _, err := a.surveyed(ctx, cfg, &f); err != nil {
			return err
		}
	}
	release, err := c.Hold(a.set.StateDir, "recover", &cfg)
	if err != nil {
		return err
	}
	defer release()
	p := report.NewSteps(a.stdout, time.Now)
	cfg.Events = p.Event
	d := driver.New(cfg)
	defer d.Close()
	go p.Run()
	defer p.Close()
	return a.recoverNow(ctx, d, cmp.Or(c.Node, "elsewhere"), f)
}

// surveyed asks the agents first, and then reads the archive, because the agents know whose data
// it has to be. No member is stopped before all of that is known.
func (a *app) surveyed(ctx context.Context, cfg driver.Config, f *recoverFlags) (*driver.LossView, error) {
	d := driver.New(cfg)
	defer d.Close()
	req := f.Req
	req.Known, req.Plan = f.yes, true // what is chosen is read to its end by the build
	v, err := surveyLoss(ctx, d, req)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(sources.OfCluster(&f.Asked, v), a.sources().SettleArchive(ctx, &f.Asked, v)); err != nil {
		return nil, err
	}
	req.Archive, req.ArchiveWhy, req.Outside = f.Req.Archive, f.Req.ArchiveWhy, f.Req.Outside
	return d.JudgeLoss(v.At, v.Nodes, req), nil
}

// surveyLoss refuses names that no node has, so that a typing mistake never reads as a node that
// nobody declared lost.
func surveyLoss(ctx context.Context, d *driver.Driver, req driver.LossRequest) (*driver.LossView, error) {
	v, err := d.SurveyLoss(ctx, req)
	if err != nil {
		return nil, err
	}
	return v, namesKnown(v, req)
}

func namesKnown(v *driver.LossView, req driver.LossRequest) error {
	var names, from []string
	for _, n := range v.Nodes {
		names = append(names, n.Ref.Name)
	}
	if req.From != "" {
		from = []string{req.From}
	}
	return errors.Join(wanted.Known("declare-lost", req.Declared, names), wanted.Known("from", from, names))
}

func (a *app) recoverNow(ctx context.Context, d *driver.Driver, node string, f recoverFlags) error {
	_, err := d.RecoverWhole(ctx, f.Req,
		driver.RecoverOptions{Node: node, Say: a.tellf, Check: func(v *driver.LossView) error {
			return namesKnown(v, f.Req)
		}})
	if refusal := new(driver.RefusedError); errors.As(err, &refusal) {
		return fmt.Errorf("%w\nThe plan says what to do, and changes nothing:\n  %s", err, f.PlanCommand())
	}
	return err
}

func (a *app) sources() sources.Sources {
	return sources.Sources{Node: a.node(), EtcdBinary: a.set.EtcdBinary, Stderr: a.stderr}
}

// asking says on stderr which agents have not answered yet.
func (a *app) asking(left []wire.NodeRef) {
	var names []string
	for _, n := range left {
		if n.Name == "" || n.Name == n.Address {
			names = append(names, n.Address)
		} else {
			names = append(names, fmt.Sprintf("%s (%s)", n.Name, n.Address))
		}
	}
	fmt.Fprintf(a.stderr, "still waiting for the answer of %s\n", strings.Join(names, ", "))
}

// termFlags are needed for data that a build refuses otherwise.
func termFlags(fs *pflag.FlagSet, t *wire.BuildTerms) {
	config.Flag(fs, &t.RootUser, "root-user", "`USER` with the role root; needed if the data has authentication on")
	config.Flag(fs, &t.AcceptCorrupt, "accept-corrupt", "WARNING: clear a CORRUPT alarm although the data may be wrong")
	config.Flag(fs, &t.QuotaBytes, "quota-bytes", "new quota in `BYTES`, for a full database (default: as stored)")
}
