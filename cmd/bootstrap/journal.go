package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/journal"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/spf13/cobra"
)

// journalReport is the output of `journal -o json`.
type journalReport struct {
	V int `json:"v"`
	// Entries of every node that answered, oldest first.
	Entries []wire.JournalEntry `json:"entries"`
	Silent  []report.Silent     `json:"silent,omitempty"`
}

func (a *app) journalCmd() *cobra.Command {
	var out string
	var last int
	cmd := &cobra.Command{
		Use:   "journal",
		Short: "Show every step that was done on the nodes, by whom, and why",
		Long: `journal shows the steps that were done on the nodes, in order of time: what was
done, by whom, why, on what evidence, and how it ended.

Use it to find out how the cluster came into its present state. It asks every
agent and changes nothing. Agents keep their journal on the node's disk, without
Kubernetes. At 64 MiB an agent begins a new file, and it keeps the eight newest
old files.`,
		Example: `  bootstrap journal
  bootstrap journal --last 5`,
	}
	cmd.RunE = a.verb(func(ctx context.Context, _ []string) error {
		return a.journal(ctx, out, last, cmd.Flags().Changed("last"))
	})
	outputFlag(cmd, &out)
	cmd.Flags().IntVar(&last, "last", 50,
		"number of newest `ENTRIES` to show in all; the default counts for each node")
	a.clientFlags(cmd)
	cmd.AddCommand(a.journalFilesCmd(), a.journalPruneCmd())
	return cmd
}

func (a *app) journal(ctx context.Context, out string, last int, inAll bool) error {
	if last < 1 {
		return config.Usagef("--last %d: at least one entry", last)
	}
	c, err := a.client()
	if err != nil {
		return err
	}
	return a.asked(ctx, out, func(ctx context.Context, d *driver.Driver) (any, func(), error) {
		v, err := d.Look(ctx) // finds nodes that only the agents know
		if err != nil {
			return nil, nil, err
		}
		r := readJournals(ctx, agentclient.NewClient(c.TLS, c.Ports.Agent), v.Nodes, last)
		if last > journal.Kept && len(r.Entries) >= journal.Kept {
			fmt.Fprintf(a.stderr, "An agent gives its newest %d entries at most. Older ones are in the files in its "+
				"state directory that `%s` lists.\n", journal.Kept, a.toldLine("journal", "files"))
		}
		if inAll {
			r.Entries = r.Entries[max(0, len(r.Entries)-last):]
		}
		if len(r.Silent) == len(v.Nodes) {
			err = report.NoAnswer(r.Silent)
		}
		return r, func() { a.printJournal(r) }, err
	})
}

func readJournals(ctx context.Context, c *agentclient.Client, nodes []driver.NodeView, last int) journalReport {
	defer c.Close()
	r := journalReport{V: wire.V, Entries: []wire.JournalEntry{}}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(func() {
			reply, err := c.Journal(ctx, n.Ref.Address, last)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				r.Silent = append(r.Silent, report.SilentAt(n.Ref, err))
				return
			}
			r.Entries = append(r.Entries, reply.Entries...)
		})
	}
	wg.Wait()
	slices.SortFunc(r.Silent, func(x, y report.Silent) int { return cmp.Compare(x.Node, y.Node) })
	// The order between nodes is only as good as their clocks.
	slices.SortStableFunc(r.Entries, func(x, y wire.JournalEntry) int {
		if x.Node == y.Node {
			return cmp.Compare(x.Seq, y.Seq)
		}
		return x.Time.Compare(y.Time)
	})
	return r
}

func (a *app) printJournal(r journalReport) {
	for _, e := range r.Entries {
		a.sayf("%s  %s  %s: %s\n", e.Time.UTC().Format("2006-01-02 15:04:05.000"), e.Node, e.Step, e.Outcome)
		for _, l := range []struct{ name, text string }{{"why", e.Why}, {"evidence", e.Evidence}, {"by", e.By}} {
			if l.text != "" {
				a.printf("    %s: %s\n", l.name, strings.Join(strings.Fields(l.text), " "))
			}
		}
	}
	a.out().Silent(r.Silent)
}

// bounded limits a verb that asks once to --timeout.
func (a *app) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	if a.set.Timeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeoutCause(ctx, a.set.Timeout,
		fmt.Errorf("--timeout %s is over", a.set.Timeout.Round(time.Millisecond)))
}

// journalFilesReport is the output of `journal files -o json` and `journal prune -o json`.
// Removed is empty without --yes.
type journalFilesReport struct {
	V       int                      `json:"v"`
	Nodes   []wire.JournalFilesReply `json:"nodes"`
	Removed []driver.Pruned          `json:"removed,omitempty"`
	Silent  []report.Silent          `json:"silent,omitempty"`
}

func (a *app) journalFilesCmd() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   "files",
		Short: "List the journal files of each node, and their sizes",
		Long: `files lists the journal files that each node keeps in its state directory:
journal.jsonl, which is being written, and older ones, journal-N.jsonl, where N
is the last entry.`,
		RunE: a.verb(func(ctx context.Context, _ []string) error { return a.journalFiles(ctx, out) }),
	}
	outputFlag(cmd, &out)
	a.clientFlags(cmd)
	return cmd
}

func (a *app) journalFiles(ctx context.Context, out string) error {
	return a.asked(ctx, out, func(ctx context.Context, d *driver.Driver) (any, func(), error) {
		r, _, err := journals(ctx, d)
		return r, func() { a.printJournalFiles(r, 0) }, err
	})
}

func journals(ctx context.Context, d *driver.Driver) (r journalFilesReport, refs map[string]wire.NodeRef, err error) {
	keepers, err := d.Journals(ctx)
	if err != nil {
		return r, nil, err
	}
	r, refs = journalFilesReport{V: wire.V, Nodes: []wire.JournalFilesReply{}}, map[string]wire.NodeRef{}
	for _, k := range keepers {
		if k.Journal == nil {
			r.Silent = append(r.Silent, report.SilentAt(k.Ref, k.Err))
			continue
		}
		refs[k.Journal.Node] = k.Ref
		r.Nodes = append(r.Nodes, *k.Journal)
	}
	if len(r.Nodes) == 0 {
		return r, nil, report.NoAnswer(r.Silent)
	}
	return r, refs, nil
}

func (a *app) printJournalFiles(r journalFilesReport, mark int) {
	for _, n := range r.Nodes {
		a.sayf("%s  journal.jsonl %s, being written; of those set aside it keeps %d\n", n.Node,
			report.Bytes(n.Current), n.Kept)
		for i, f := range n.Files {
			goes := ""
			if mark > 0 && i >= mark-1 {
				goes = ", may go"
			}
			a.sayf("    %s %s%s\n", f.Name, report.Bytes(f.Bytes), goes)
		}
	}
	a.out().Silent(r.Silent)
}

func (a *app) journalPruneCmd() *cobra.Command {
	var f pruneFlags
	cmd := &cobra.Command{
		Use:   "prune",
		Short: "Remove old journal files",
		Long: `WARNING: with --yes, prune deletes old journal files for good. They are the
record of what was done on the nodes. Copy them first if anybody may still ask.

Without --yes, prune only shows what would go. The newest old files (--keep) and
the file that is being written always stay.

prune refuses while a node is silent, while a driver is at work, or while
anything is left to be done (NotSettled).`,
		Example: `  bootstrap journal prune
  bootstrap journal prune --keep 2 --yes`,
		RunE: a.verb(func(ctx context.Context, _ []string) error { return a.journalPrune(ctx, f) }),
	}
	f.bind(cmd, 1, "FILES")
	a.clientFlags(cmd)
	return cmd
}

func (a *app) journalPrune(ctx context.Context, f pruneFlags) error {
	return a.prune(ctx, "journal prune", &f, func(ctx context.Context, d *driver.Driver, t *driver.Tidying) error {
		r, refs, err := journals(ctx, d)
		if err != nil {
			return err
		}
		if t == nil && f.out == "" {
			a.printJournalFiles(r, f.keep+1)
		}
		may, kept, bytes := 0, 0, int64(0)
		var failed []error
		for _, n := range r.Nodes {
			goes := n.Files[min(f.keep, len(n.Files)):]
			may, kept = may+len(goes), kept+len(n.Files)-len(goes)
			for _, file := range goes {
				bytes += file.Bytes
			}
			if t == nil || len(goes) == 0 {
				continue
			}
			done, err := t.PruneJournals(ctx, refs[n.Node], f.keep)
			if err != nil {
				failed = append(failed, fmt.Errorf("%s: %w", n.Node, err))
				continue
			}
			r.Removed = append(r.Removed, done)
			if f.out == "" {
				a.sayf("%s: removed journal files: %d, %s\n", n.Node, len(done.Removed), report.Bytes(done.Bytes))
			}
		}
		if f.out == "json" {
			return errors.Join(append(failed, report.JSON(a.stdout, r))...)
		}
		a.pruneEnd(may, kept, bytes, "file", "files", t != nil)
		return errors.Join(failed...)
	})
}
