package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"

	"github.com/spf13/cobra"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

type pruneFlags struct {
	out  string
	keep int
	yes  bool
}

func (f *pruneFlags) bind(cmd *cobra.Command, keep int, what string) {
	outputFlag(cmd, &f.out)
	cmd.Flags().IntVar(&f.keep, "keep", keep, "number of the newest `"+what+"` of each node that always stay")
	bind(cmd, &f.yes, "yes", "remove them; without this flag nothing is removed")
}

func (f *pruneFlags) check() error {
	if f.keep < 0 {
		return config.Usagef("--keep %d: 0 or more", f.keep)
	}
	return nil
}

func (a *app) atticPruneCmd() *cobra.Command {
	var f pruneFlags
	cmd := &cobra.Command{
		Use:   "prune [NODE…]",
		Args:  cobra.ArbitraryArgs,
		Short: "Remove retired data directories that are no longer needed",
		Long: `WARNING: with --yes, prune deletes data directories for good. Take a snapshot
first ('bootstrap snapshot save').

Without --yes, prune only shows what would go. It removes a directory only if
- it is not among the newest of its node (--keep), and
- it is complete, and of the cluster that runs now, and
- a majority of the running members holds all that is in it. Each agent checks
  that for its own node, just before it removes anything.
All others stay, and prune says why.

prune refuses while a node is silent, while a driver is at work, or while
anything is left to be done (NotSettled). Every removal is in the journal.`,
		Example: `  bootstrap attic prune
  bootstrap attic prune cp-1 --keep 0
  bootstrap attic prune cp-1 --keep 0 --yes`,
		RunE: a.verb(func(ctx context.Context, args []string) error { return a.atticPrune(ctx, f, args) }),
	}
	f.bind(cmd, wire.AtticKeep, "ENTRIES")
	a.clientFlags(cmd)
	a.completeNodeArgs(cmd)
	return cmd
}

func (a *app) atticPrune(ctx context.Context, f pruneFlags, only []string) error {
	return a.prune(ctx, "attic prune", &f, func(ctx context.Context, d *driver.Driver, t *driver.Tidying) error {
		r, refs, err := attics(ctx, d, f.keep, only)
		if err != nil {
			return err
		}
		if t == nil && f.out == "" {
			a.printAttic(r)
		}
		may, kept, bytes := 0, 0, int64(0)
		var failed []error
		for _, node := range r.Nodes {
			for i := len(node.Entries) - 1; i >= 0; i-- { // oldest first
				e := node.Entries[i]
				if e.Keep != "" {
					kept++
					continue
				}
				may, bytes = may+1, bytes+e.Bytes
				if t == nil {
					continue
				}
				done, err := t.PruneAttic(ctx, refs[node.Node], e.Name, f.keep)
				if err != nil {
					failed = append(failed, fmt.Errorf("%s: %s: %w", node.Node, e.Name, err))
					continue
				}
				r.Removed = append(r.Removed, done)
				if f.out == "" {
					a.sayf("%s: removed %s, %s\n", node.Node, e.Name, report.Bytes(done.Bytes))
				}
			}
		}
		if f.out == "json" {
			return errors.Join(append(failed, report.JSON(a.stdout, r))...)
		}
		a.pruneEnd(may, kept, bytes, "entry", "entries", t != nil)
		return errors.Join(failed...)
	})
}

// prune calls do with a grant (t) if --yes was given. Without --yes t is nil, and do only shows
// what would go.
func (a *app) prune(ctx context.Context, verb string, f *pruneFlags,
	do func(context.Context, *driver.Driver, *driver.Tidying) error) error {
	if err := f.check(); err != nil {
		return err
	}
	c, err := a.client()
	if err != nil {
		return err
	}
	ctx, cancel := a.bounded(ctx)
	defer cancel()
	cfg := c.Config(a.set, a.log)
	if f.yes {
		release, err := c.Hold(a.set.StateDir, verb, &cfg)
		if err != nil {
			return err
		}
		defer release()
	}
	d := driver.New(cfg)
	defer d.Close()
	if !f.yes {
		return do(ctx, d, nil)
	}
	t, err := d.Tidy(ctx)
	if err != nil {
		return err
	}
	defer t.Close(ctx)
	return do(ctx, d, t)
}

func (a *app) pruneEnd(may, kept int, bytes int64, one, many string, done bool) {
	count := func(n int) string {
		if n == 1 {
			return "1 " + one
		}
		return fmt.Sprintf("%d %s", n, many)
	}
	switch {
	case may == 0 && kept == 0:
		a.printf("nothing to remove: there is no %s\n", one)
	case may == 0:
		a.printf("nothing may go; kept: %s\n", count(kept))
	case !done:
		a.printf("may go: %s, %s; nothing was removed; add --yes to remove it\n", count(may), report.Bytes(bytes))
	default:
		a.printf("kept: %s\n", count(kept))
	}
}
