package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"
	"github.com/spf13/cobra"
)

const statusHelp = `status shows the members, the nodes, all problems, and what to do next.

Run it first when something is wrong. It needs neither Kubernetes nor a working
etcd: it asks the agents, and changes nothing.

The first line says whether a majority of the members serves (the quorum). The
conditions say what is wrong, the worst first. The lines after 'next:' say what
you have to do, with the commands for it.

A node is silent if its agent does not answer. That says nothing about the etcd
on that node, which may well be running.

Exit codes:

    0  at least one agent answered; the cluster may still have problems
    1  no agent answered

With --check or --wait, for monitors and scripts:

    0  all is well
    1  degraded: there is a quorum, and something is wrong or under way
    2  no quorum among the members that can be asked
    3  not known: too few agents answer, or status itself failed`

type statusFlags struct {
	out                string
	watch, check, wait bool
}

func (a *app) statusCmd() *cobra.Command {
	var f statusFlags
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show members, nodes and problems, and what to do next",
		Long:  statusHelp,
		Example: `  bootstrap status
  bootstrap status --watch

  # From a machine that is no node
  bootstrap status --agents 10.0.0.11 --identity cp-4.bundle.json

  # For monitors and scripts
  bootstrap status --check
  bootstrap status --wait --timeout 10m
  bootstrap status -o json | jq -r .health`,
		RunE: a.verb(func(ctx context.Context, _ []string) error { return a.status(ctx, f) }),
	}
	outputFlag(cmd, &f.out)
	cmd.Flags().BoolVarP(&f.watch, "watch", "w", false, "show the status again every two seconds, until Ctrl-C")
	bind(cmd, &f.check, "check", "exit with 0 if all is well, 1 if degraded, 2 without a quorum, 3 if not known")
	bind(cmd, &f.wait, "wait", "wait until all is well or --timeout is over, then end as --check does")
	a.clientFlags(cmd)
	return cmd
}

func (a *app) status(ctx context.Context, f statusFlags) error {
	if f.watch && (f.check || f.wait) {
		return config.Usagef("--watch never ends, so it has no exit code for --check or --wait: leave out one of them")
	}
	d, err := a.driver()
	if err != nil {
		return err
	}
	defer d.Close()
	if f.watch {
		return a.watch(ctx, d, f.out)
	}
	look := a.look
	if f.wait {
		look = a.awaitWell
	}
	bounded, cancel := a.bounded(ctx)
	defer cancel()
	r, err := look(bounded, d)
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return err
	}
	if a.health = r.Health; f.out == "json" {
		return report.JSON(a.stdout, r)
	}
	a.printf("%s", a.told(r.Text()))
	return nil
}

// forMonitors is the exit code of `status --check` and `--wait`. It reads the words themselves, because a
// command line that was not understood must not read as "no quorum".
func (a *app) forMonitors(cmd *cobra.Command, args []string, code int) int {
	asked := func(flag string) bool {
		return slices.Contains(args, "--"+flag) || cmd.Flag(flag).Value.String() == "true"
	}
	switch {
	case cmd.CommandPath() != "bootstrap status" || !asked("check") && !asked("wait"):
		return code
	case code != exitDone:
		return report.NotKnown.ExitCode()
	}
	return cmp.Or(a.health, report.Well).ExitCode() // --help has looked at nothing
}

func (a *app) look(ctx context.Context, d *driver.Driver) (*report.Status, error) {
	r, err := report.Look(ctx, d)
	if err == nil {
		r.AskedWith(a.askedWith())
	}
	return r, err
}

// awaitWell looks until all is well. When ctx ends, it returns the last look that was complete.
func (a *app) awaitWell(ctx context.Context, d *driver.Driver) (last *report.Status, lastErr error) {
	for told := ""; ; {
		r, err := a.look(ctx, d)
		switch {
		case ctx.Err() != nil && told == "":
			return nil, context.Cause(ctx)
		case ctx.Err() != nil:
			return last, lastErr
		case err == nil && r.Health == report.Well:
			return r, nil
		}
		last, lastErr = r, err
		about, words := "agents", "waiting: no agent answers\n"
		if err == nil {
			about, words = r.Waiting()
		}
		if about != told {
			told = about
			report.Printer{Writer: a.stderr}.Printf("%s", a.told(words))
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

// watch is `status --watch`. It ends only with ctx, because agents may come back.
func (a *app) watch(ctx context.Context, d *driver.Driver, out string) error {
	w := report.NewScreen(a.stdout)
	for {
		r, err := a.look(ctx, d)
		switch {
		case ctx.Err() != nil:
			return nil // Ctrl-C is how a watch ends
		case out == "json" && err == nil:
			if err := report.JSON(a.stdout, r); err != nil {
				return err
			}
		case out == "json":
			fmt.Fprintln(a.stderr, err) // stdout is for programs
		case err != nil:
			w.Show(time.Now(), report.WrapLines(a.told(err.Error())))
		default:
			w.Show(r.Time, a.told(r.Text()))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(report.WatchEvery):
		}
	}
}
