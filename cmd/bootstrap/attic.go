package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"

	"github.com/spf13/cobra"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// nodeAttic is one node in the output of `attic list -o json` and `attic prune -o json`.
type nodeAttic struct {
	Node string `json:"node"`
	// Live says what the node's agent saw the running members hold.
	Live    string            `json:"live"`
	Entries []wire.AtticEntry `json:"entries"`
}

// atticReport is the output of `attic list -o json` and `attic prune -o json`. Removed is empty
// without --yes.
type atticReport struct {
	V       int             `json:"v"`
	Nodes   []nodeAttic     `json:"nodes"`
	Removed []driver.Pruned `json:"removed,omitempty"`
	Silent  []report.Silent `json:"silent,omitempty"`
}

func (a *app) atticCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "attic", Short: "List and remove retired data directories",
		Long: `attic lists and removes retired data directories.

A data directory that is no longer used is never deleted at once. It moves to
the attic, a folder on the same disk, with a note that says what it was and why
it was retired.

After a day with a working majority, each agent removes old ones by itself. It
keeps the two newest, and removes only data that a majority of the running
members also holds.`}
	cmd.AddCommand(a.atticListCmd(), a.atticPruneCmd())
	return cmd
}

func (a *app) atticListCmd() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   "list [NODE…]",
		Args:  cobra.ArbitraryArgs,
		Short: "List the retired data directories of every node",
		Long: `list shows the retired data directories of all nodes, or of the nodes that you
name: what each was, how far its log goes, its size, when and why it was
retired, and why it stays.`,
		Example: `  bootstrap attic list
  bootstrap attic list cp-1`,
		RunE: a.verb(func(ctx context.Context, args []string) error { return a.atticList(ctx, out, args) }),
	}
	outputFlag(cmd, &out)
	a.clientFlags(cmd)
	a.completeNodeArgs(cmd)
	return cmd
}

func (a *app) atticList(ctx context.Context, out string, only []string) error {
	return a.asked(ctx, out, func(ctx context.Context, d *driver.Driver) (any, func(), error) {
		r, _, err := attics(ctx, d, wire.AtticKeep, only)
		return r, func() { a.printAttic(r) }, err
	})
}

// asked prints what ask learns from the agents, or writes its report as JSON.
func (a *app) asked(ctx context.Context, out string, ask func(context.Context, *driver.Driver) (report any,
	print func(), err error)) error {
	d, err := a.driver()
	if err != nil {
		return err
	}
	ctx, cancel := a.bounded(ctx)
	defer cancel()
	defer d.Close()
	answer, print, err := ask(ctx, d)
	if err != nil {
		return err
	}
	if out == "json" {
		return report.JSON(a.stdout, answer)
	}
	print()
	return nil
}

// attics asks the named nodes, or all if none is named.
func attics(ctx context.Context, d *driver.Driver, keep int, only []string) (r atticReport,
	refs map[string]wire.NodeRef, err error) {
	keepers, err := d.Attics(ctx, keep)
	if err != nil {
		return r, nil, err
	}
	if keepers, err = onlyNodes(keepers, only); err != nil {
		return r, nil, err
	}
	r, refs = atticReport{V: wire.V, Nodes: []nodeAttic{}}, map[string]wire.NodeRef{}
	for _, k := range keepers {
		refs[k.Ref.Name] = k.Ref
		if k.Attic == nil {
			r.Silent = append(r.Silent, report.SilentAt(k.Ref, k.Err))
			continue
		}
		r.Nodes = append(r.Nodes, nodeAttic{k.Ref.Name, k.Attic.Live, k.Attic.Entries})
	}
	if len(r.Nodes) == 0 {
		return r, nil, report.NoAnswer(r.Silent)
	}
	return r, refs, nil
}

// onlyNodes picks nodes by name. An unknown name is a usage error.
func onlyNodes(all []driver.Keeper, names []string) ([]driver.Keeper, error) {
	if len(names) == 0 {
		return all, nil
	}
	var out []driver.Keeper
	for _, name := range names {
		i := slices.IndexFunc(all, func(k driver.Keeper) bool { return k.Ref.Name == name })
		if i < 0 {
			var known []string
			for _, k := range all {
				known = append(known, k.Ref.Name)
			}
			return nil, config.Usagef("there is no node %q; the nodes are %s", name, strings.Join(known, ", "))
		}
		if !slices.ContainsFunc(out, func(k driver.Keeper) bool { return k.Ref.Name == name }) {
			out = append(out, all[i])
		}
	}
	return out, nil
}

func (a *app) printAttic(r atticReport) {
	n := 0
	for _, node := range r.Nodes {
		for _, e := range node.Entries {
			n++
			a.sayf("%s  %s\n", node.Node, e.Name)
			for _, line := range entryLines(e) {
				a.printf("%s\n", report.Wrap(line, 4))
			}
		}
	}
	if n == 0 {
		a.printf("no node that answers has anything in its attic\n")
	}
	a.out().Silent(r.Silent)
}

func entryLines(e wire.AtticEntry) []string {
	var out []string
	size := report.Bytes(e.Bytes) + " on disk"
	if e.Class == "" {
		out = append(out, size)
	} else {
		what := string(e.Class)
		if e.MemberID != 0 {
			what += fmt.Sprintf(", %s, member %s of cluster %s", e.Slot, e.MemberID, e.ClusterID)
		}
		out = append(out, what, fmt.Sprintf("log to term %d, index %d; revision %d; %s", e.LastTerm, e.LastIndex,
			e.Revision, size),
			"retired "+e.Time.UTC().Format(time.DateTime)+": "+e.Reason)
	}
	if e.Keep == "" {
		return append(out, "may go")
	}
	return append(out, "stays: "+e.Keep)
}
