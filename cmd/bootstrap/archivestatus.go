package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/internal/thisnode"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/restore"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
	"github.com/spf13/cobra"
)

// archiveStatus is `archive status -o json`.
type archiveStatus struct {
	V        int              `json:"v"`
	URL      string           `json:"url"`
	Timeline archive.Timeline `json:"timeline"`
	Fulls    int              `json:"fulls"`
	Segments int              `json:"segments"`
	Bytes    int64            `json:"bytes"`
	LastFull *archive.Object  `json:"lastFull,omitempty"`
	// Index is the last entry that can be restored. Beyond is where the log goes on after a
	// missing part.
	Index      uint64              `json:"index"`
	Beyond     uint64              `json:"beyond,omitempty"`
	Checkpoint *archive.Checkpoint `json:"checkpoint,omitempty"`
	// Restores is what can be restored, oldest first.
	Restores []restore.Stretch `json:"restores"`
	// Whose data it is, if this machine knows.
	Whose string `json:"whose,omitempty"`
	// Notes name other data in the archive.
	Notes []string `json:"notes,omitempty"`
	// AgeSeconds is how old the last checkpoint is, by this machine's clock.
	AgeSeconds float64 `json:"ageSeconds"`
	// Agents is what the agents say, if this is their archive.
	Agents []*wire.BackupStatus `json:"agents,omitempty"`
}

func (a *app) archiveStatusCmd() *cobra.Command {
	var f archiveFlags
	var p thisnode.Past
	cmd := &cobra.Command{
		Use:   "status [--url URL]",
		Short: "Show how far the archive goes, and who uploads to it",
		Long: `status shows the newest epoch of an archive: whose data it is, from when to when
you can restore any moment, and which moments are missing. For this cluster's
own archive it also asks the agents which of them uploads, and how far behind it
is.

The last moment grows old while nobody writes to etcd; that is no fault.
'bootstrap archive list' shows everything else that an archive holds.`,
		Example: `  bootstrap archive status
  bootstrap archive status --url file:///backup/etcd`,
		RunE: a.verb(func(ctx context.Context, _ []string) error { return a.archiveStatus(ctx, f, p) }),
	}
	f.bind(cmd)
	pastFlag(cmd, &p)
	bind(cmd, &f.epoch, "epoch", "`NUMBER` of the epoch to show (default: the newest)")
	a.clientFlags(cmd)
	return cmd
}

func (a *app) archiveStatus(ctx context.Context, f archiveFlags, p thisnode.Past) error {
	own := f.url == ""
	s, err := a.openOwn(ctx, &f)
	if err != nil {
		return err
	}
	defer s.Close()
	found, err := a.node().Which(ctx, s, f.epoch, p)
	if err != nil {
		return err
	}
	t := found.Timeline
	c, err := s.Catalog(ctx, t)
	if err != nil {
		return err
	}
	st := archiveStatus{V: 1, URL: s.URL(), Timeline: t, Fulls: len(c.Fulls), Segments: len(c.Segments),
		Whose: found.Whose, Notes: found.Notes}
	for _, all := range [][]archive.Object{c.Fulls, c.Segments} {
		for _, o := range all {
			st.Bytes += o.Size
		}
	}
	if p, ok := c.PathTo(0); ok {
		head, _ := c.Head()
		h, err := s.ReadHeader(ctx, t, head)
		if err != nil {
			return err
		}
		st.LastFull, st.Index, st.Beyond = &c.Fulls[len(c.Fulls)-1], p.Last, p.Beyond
		if n := len(h.Checkpoints); n > 0 {
			st.Checkpoint, st.AgeSeconds = &h.Checkpoints[n-1], time.Since(h.Checkpoints[n-1].Time).Seconds()
		}
	}
	if st.Restores, err = restore.Reach(ctx, s, c); err != nil {
		return err
	}
	if own {
		st.Agents = a.shippers(ctx)
	}
	if f.out == "json" {
		return report.JSON(a.stdout, st)
	}
	a.printStatus(st)
	return nil
}

func (a *app) printStatus(st archiveStatus) {
	a.sayf("archive %s\n", st.URL)
	for _, b := range st.Agents {
		a.sayf("  %-9s %s\n", b.Node, a.told(report.Shipping(b)))
	}
	a.sayf("%s, begun %s\n", st.Timeline, text.Time(st.Timeline.Created))
	if st.Whose != "" {
		a.sayf("  whose     %s\n", st.Whose)
	}
	if !st.Timeline.Nodes.IsZero() {
		a.sayf("  nodes     %s\n", nodesText(st.Timeline.Nodes.All()))
	}
	a.printf("  holds     %s, %s, %s\n", report.Count(st.Fulls, "full snapshot"), report.Count(st.Segments, "segment"),
		report.Bytes(st.Bytes))
	a.printReach(st.Restores)
	for _, n := range st.Notes {
		a.sayf("  note      %s\n", a.told(n))
	}
	if st.Checkpoint != nil {
		a.printf("  the last moment was %s ago\n", time.Duration(st.AgeSeconds*float64(time.Second)).Round(time.Second))
	}
	if n := len(st.Restores); n > 0 && st.Beyond > st.Restores[n-1].Last.Index {
		a.printf("  HOLE      behind it: entries %d to %d are missing, and no full snapshot begins anew yet\n",
			st.Restores[n-1].Last.Index+1, st.Beyond-1)
	}
}

// printReach says from when to when a timeline can be restored, and which moments are missing.
func (a *app) printReach(all []restore.Stretch) {
	if len(all) == 0 {
		a.printf("  restores  nothing: there is no full snapshot yet\n")
	}
	for i, s := range all {
		if i > 0 && !s.Pruned {
			a.sayf("  HOLE      no moment between %s and %s: entries %d to %d are missing\n",
				text.Time(all[i-1].Last.Said()), text.Time(s.First.Said()), all[i-1].Last.Index+1, s.First.Index-1)
		}
		if s.Alone() {
			if i == len(all)-1 || i == 0 || !s.Pruned { // a series of them is listed below
				a.sayf("  restores  %s alone, entry %d, revision %d\n", text.Time(s.First.Said()), s.First.Index,
					s.First.Revision)
			}
			continue
		}
		a.sayf("  restores  from %s, entry %d, revision %d\n", text.Time(s.First.Said()), s.First.Index,
			s.First.Revision)
		a.sayf("            to   %s, entry %d, about revision %d\n", text.Time(s.Last.Said()), s.Last.Index,
			s.Last.Revision)
	}
}

func (a *app) printFull(f archive.Object) {
	a.sayf("  full snapshot of %s, entry %d, revision %d, %s\n", text.Time(f.Written), f.Last, f.Revision,
		report.Bytes(f.Size))
}

func nodesText(nodes []archive.Node) string {
	var out []string
	for _, n := range nodes {
		out = append(out, fmt.Sprintf("%s (%s)", n.Name, n.Address))
	}
	return strings.Join(out, ", ")
}

// shippers asks the agents what they do for the archive.
func (a *app) shippers(ctx context.Context) (out []*wire.BackupStatus) {
	c, err := a.client()
	if err != nil {
		a.log.Warn("the agents are not asked", "error", err)
		return nil
	}
	asks := agentclient.NewClient(c.TLS, c.Ports.Agent)
	defer asks.Close()
	for _, n := range c.Nodes {
		b, err := asks.Backup(ctx, n.Address)
		if err != nil {
			a.log.Warn("an agent is silent", "node", n.Name, "error", err)
			continue
		}
		out = append(out, b)
	}
	return out
}
