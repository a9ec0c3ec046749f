package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/internal/wanted"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/spf13/cobra"
)

type pivotFlags struct {
	nodes, forget []string
	remove, lost  []string
	dry           bool
	install       installFlags
}

const pivotHelp = `pivot moves etcd from the seed to one member on every node, while clients go on
working.

Run it after 'bootstrap init', when the other nodes have joined, and name all
nodes with --nodes. Without an operator you also use it later:
- to add nodes: name all nodes with --nodes
- to take a node out: --remove
- to take out a node whose machine is gone: --remove and --lost
- to replace a member whose disk is gone: --lost; this does nothing if its agent
  still shows the member's data

pivot asks every agent for the state of its node, decides the next step, has an
agent carry it out, and asks again. It ends when every named node has a voting
member that serves, and the seed is removed. The data of a removed member is
never deleted: its directory moves to the attic, the node's folder for retired
data.

You can interrupt pivot at any moment: the same command goes on from there. If
there is nothing to do, it says so. --dry-run prints every step with its reason.

With --install-operator, pivot then installs the operator in Kubernetes: custom
resource definitions, roles, a driver certificate, the Deployment, and last an
EtcdCluster that asks for the nodes that were just pivoted. So the operator has
nothing to change when it takes over. Objects that are already there stay.`

func (a *app) pivotCmd() *cobra.Command {
	var f pivotFlags
	cmd := &cobra.Command{
		Use:   "pivot [--nodes cp-1=IP,cp-2=IP,…]",
		Short: "Move etcd from the seed to one member on every node",
		Long:  pivotHelp,
		Example: `  # Show the steps first
  bootstrap pivot --nodes cp-1=10.0.0.11,cp-2=10.0.0.12,cp-3=10.0.0.13 --dry-run

  # Take out a node whose machine is gone for good
  bootstrap pivot --remove cp-3 --lost cp-3 --dry-run

  # Pivot, and let the operator do all that follows
  bootstrap pivot --nodes cp-1=10.0.0.11,cp-2=10.0.0.12,cp-3=10.0.0.13 --install-operator`,
	}
	cmd.RunE = a.verb(func(ctx context.Context, _ []string) error {
		if cmd.Flags().Changed("nodes") && len(f.nodes) == 0 {
			return config.Usagef("--nodes names nobody; leave it out for the nodes of the stored spec")
		}
		if err := f.install.check(cmd); err != nil {
			return err
		}
		return a.pivot(ctx, f)
	})
	bind(cmd, &f.nodes, "nodes", "nodes that get a member, as `NAME=IP,…` (default: those of the stored spec)")
	forgetFlag(cmd, &f.forget)
	bind(cmd, &f.remove, "remove", "WARNING: take `NODE` out, once every other node has a member that serves")
	bind(cmd, &f.lost, "lost", "WARNING: declare the machine or disk of `NODE` gone for good")
	bind(cmd, &f.dry, "dry-run", "print the steps with their reasons, and change nothing")
	f.install.bind(cmd)
	a.policyFlags(cmd)
	a.completeNodes(cmd, "nodes", func(n wire.NodeRef) string { return n.Name + "=" + n.Address })
	for _, flag := range []string{"remove", "lost"} {
		a.completeNodes(cmd, flag, func(n wire.NodeRef) string { return n.Name })
	}
	a.clientFlags(cmd)
	return cmd
}

// want is the spec that the flags ask for. The driver completes it from the stored one.
func (f *pivotFlags) want() (want wire.Spec, forget []wire.ID, err error) {
	want.Target = wire.TargetMembers
	if want.Nodes, err = wanted.Nodes(f.nodes); err != nil {
		return want, nil, err
	}
	forget, err = wanted.Learners(f.forget)
	return want, forget, err
}

func forgetFlag(cmd *cobra.Command, into *[]string) {
	bind(cmd, into, "forget-learner", "remove the learner with this member `ID`, which never started and never will")
}

func (a *app) pivot(ctx context.Context, f pivotFlags) error {
	want, forget, err := f.want()
	if err != nil {
		return err
	}
	want.Recovery = a.set.Recovery()
	removed, lost, err := a.named(ctx, f)
	if err != nil {
		return err
	}
	err = a.drive(ctx, journey{verb: "pivot", dry: f.dry, forget: forget, lost: lost,
		nothing: "every node has a voter that serves, and there is no seed",
		want: func(ctx context.Context, d *driver.Driver) (wire.Spec, error) {
			err := wanted.Complete(ctx, d, &want)
			for _, n := range removed {
				if _, has := want.Node(n.Name); !has {
					want.Nodes = append(want.Nodes, n) // for Leave to take out
				}
			}
			if err == nil {
				err = wanted.Leave(&want, f.remove, f.lost)
			}
			if err == nil && f.install.on {
				err = a.beforeInstall(ctx, &f.install, d, want.Nodes)
			}
			return want, err
		}})
	switch {
	case err != nil || !f.install.on:
		return err
	case f.dry:
		return a.planInstall(ctx, &f.install, want.Nodes)
	}
	return a.install(ctx, &f.install)
}

// named finds the nodes of --remove, also those that a first run has taken out of the spec, and the members
// of --lost.
func (a *app) named(ctx context.Context, f pivotFlags) (removed []wire.NodeRef, lost []wire.ID, err error) {
	if len(f.remove)+len(f.lost) == 0 {
		return nil, nil, nil
	}
	d, err := a.driver()
	if err != nil {
		return nil, nil, err
	}
	defer d.Close()
	v, err := d.Look(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, n := range v.Nodes {
		if slices.Contains(f.remove, n.Ref.Name) {
			removed = append(removed, n.Ref)
		}
		if slices.Contains(f.lost, n.Ref.Name) && n.Obs != nil {
			lost = append(lost, n.Obs.SlotOf(wire.SlotMember).Assigned)
		}
	}
	return removed, lost, nil
}

// journey is what pivot and unpivot have in common.
type journey struct {
	verb string
	// want completes what was asked for, once the cluster was observed.
	want         func(context.Context, *driver.Driver) (wire.Spec, error)
	forget, lost []wire.ID
	dry          bool
	// nothing explains why there is nothing to do.
	nothing string
}

// drive makes the changes, or with dry prints the steps.
func (a *app) drive(ctx context.Context, j journey) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	cfg := c.Config(a.set, a.log)
	if cfg.LostMembers = j.lost; j.dry {
		return a.plan(ctx, cfg, j)
	}
	release, err := c.Hold(a.set.StateDir, j.verb, &cfg)
	if err != nil {
		return err
	}
	defer release()
	p := report.NewSteps(a.stdout, time.Now)
	cfg.Events = p.Event
	d := driver.New(cfg)
	defer d.Close()
	want, err := j.want(ctx, d)
	if err != nil {
		return err
	}
	go p.Run()
	res, err := d.Run(ctx, want, j.forget)
	p.Close()
	return a.driven(res, err, ctx, j)
}

func (a *app) driven(res driver.Result, err error, ctx context.Context, j journey) error {
	switch {
	case err != nil && ctx.Err() != nil:
		return &goOn{err: err, text: fmt.Sprintf("stopped after %d steps. What was done stays: run the same command "+
			"again to go on", res.Steps)}
	case err != nil:
		return err
	}
	if alarms := report.Alarms(res.View); len(alarms) > 0 {
		fmt.Fprintf(a.stderr, "WARNING: etcd refuses writes, because the alarm %s is on. `%s` says what to do.\n",
			alarms[0].Type, a.toldLine("status"))
	}
	if res.Steps == 0 {
		a.printf("nothing to do: %s\n", j.nothing)
		a.missing(res.Missing)
		return nil
	}
	a.missing(res.Missing)
	a.printf("done: %d steps in %.1f s\n", res.Steps, res.Seconds)
	return nil
}

// missing names learners that were to be forgotten but are in no member list. That is no error:
// the same command may run again after an interrupt.
func (a *app) missing(ids []wire.ID) {
	for _, id := range ids {
		a.tellf("%s\n", report.Wrap(fmt.Sprintf("--forget-learner %s: no member of the list has this ID. Either it "+
			"was removed before, or the ID is wrong: `bootstrap status` lists the members", id), 0))
	}
}

func (a *app) plan(ctx context.Context, cfg driver.Config, j journey) error {
	ctx, cancel := a.bounded(ctx)
	defer cancel()
	d := driver.New(cfg)
	defer d.Close()
	want, err := j.want(ctx, d)
	if err != nil {
		return err
	}
	route, v, err := d.Plan(ctx, want, j.forget)
	if err != nil {
		return err
	}
	a.missing(v.Missing(j.forget))
	a.printf("These are the steps as things are now. Nothing was changed; a real run decides each step anew.\n\n")
	return a.out().Route(route, v)
}

func (a *app) unpivotCmd() *cobra.Command {
	var to string
	var forget []string
	var dry bool
	cmd := &cobra.Command{
		Use:   "unpivot [--to NODE]",
		Short: "Move etcd back from all members to one seed",
		Long: `WARNING: one seed survives no loss. If its node is lost afterwards, so is etcd.

unpivot moves etcd back from all members to a seed, an etcd with a single
member. It is the way back from 'bootstrap pivot'.

It ends when the seed holds all data, the proxies of all nodes use it, and every
other member is removed. The members' data directories are not deleted: they
move to the attics of their nodes.

You can interrupt unpivot at any moment: the same command goes on from there,
and 'bootstrap pivot' turns round. --dry-run prints every step with its reason.`,
		Example: `  bootstrap unpivot --dry-run
  bootstrap unpivot --to cp-1`,
		RunE: a.verb(func(ctx context.Context, _ []string) error {
			ids, err := wanted.Learners(forget)
			if err != nil {
				return err
			}
			return a.drive(ctx, journey{verb: "unpivot", dry: dry, forget: ids, nothing: "the seed serves and is " +
				"the only member",
				want: func(ctx context.Context, d *driver.Driver) (wire.Spec, error) {
					return wanted.Seed(ctx, d, to)
				}})
		}),
	}
	bind(cmd, &to, "to", "`NODE` that gets the seed (default: the node that has a seed already, else the leader's)")
	forgetFlag(cmd, &forget)
	bind(cmd, &dry, "dry-run", "print the steps with their reasons, and change nothing")
	a.completeNodes(cmd, "to", func(n wire.NodeRef) string { return n.Name })
	a.clientFlags(cmd)
	return cmd
}
