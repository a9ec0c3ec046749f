package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/internal/sources"

	"github.com/etcd-selfhost/etcd-selfhost/internal/thisnode"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"

	"github.com/spf13/cobra"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/restore"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

func (a *app) archiveRestoreCmd() *cobra.Command {
	var f archiveFlags
	var p thisnode.Past
	var sf seedFlags
	var to string
	cmd := &cobra.Command{
		Use:   "restore [--url URL] [--to MOMENT] --data-dir DIR",
		Short: "Build a seed's data directory from an archive, as of any moment",
		Long: `WARNING: never start what restore builds while members of the old cluster still
run. You would have two clusters that both accept writes. restore does not check
this.

restore builds the data directory of a seed from an archive, as of any moment.

Use it to look at old data on any machine, or to start etcd by hand. To bring
back a lost cluster, use 'bootstrap recover', or 'bootstrap init --from' on new
machines: they see to it that the old cluster does not go on.
'bootstrap archive look' serves old data and then cleans up.

restore takes the newest full snapshot before the moment, has an etcd replay the
log up to the moment, and puts the finished directory at --data-dir. That
directory must not exist. You need free space for three times the database. The
new member has new IDs, and its revision is 1,000,000,000 higher, with
everything older compacted.

You can write the moment (--to) in these ways:

    latest                           the end of the archive
    '14:03', 'yesterday 14:03'       a time, in the time zone of this machine
    '2026-12-21 14:03', '10m ago'
    2026-12-21T13:03:00Z             a time in UTC
    revision:N, index:N              a revision of etcd, an entry of its log

A time means the last moment recorded at or before it; there is about one a
second. If the moment lies in the future, or in a part that is missing, restore
refuses and names the nearest moments.

restore checks every object. If one is damaged or missing, it uses another that
has the same entries. If there is none, it builds nothing (exit code 3);
--accept-loss takes what comes before the damage.`,
		Example: `  bootstrap archive restore --url file:///backup/etcd --data-dir /var/lib/etcd/seed
  bootstrap archive restore --url file:///backup/etcd --to 'yesterday 14:03' --data-dir /var/tmp/look`,
		RunE: a.verb(func(ctx context.Context, _ []string) error { return a.archiveRestore(ctx, f, p, sf, to) }),
	}
	f.bind(cmd)
	pastFlag(cmd, &p)
	fl := cmd.Flags()
	fl.StringVar(&to, "to", "latest",
		"restore the data as of `MOMENT`: latest, a time as '14:03' or '10m ago', revision:N or index:N")
	bind(cmd, &f.epoch, "epoch", "`NUMBER` of the epoch (default: the newest; for a time, the epoch of that time)")
	bind(cmd, &f.key, "age-key", "open encrypted objects with the age identity in `FILE`")
	bind(cmd, &sf.o.AcceptLoss, "accept-loss",
		"WARNING: if part of the archive is missing, restore only what precedes it")
	a.seedTarget(cmd, &sf, "data-dir")
	return cmd
}

func (a *app) archiveRestore(ctx context.Context, f archiveFlags, p thisnode.Past, sf seedFlags, to string) error {
	target, err := a.moment("--to", to)
	if err != nil {
		return err
	}
	if sf.o.Out == "" {
		return config.Usagef("--data-dir is missing: the directory to create")
	}
	if err := a.ownArchive(&f); err != nil {
		return err
	}
	a.forLooking(&sf)
	b, _, err := a.seedMade(ctx, sf.o)
	if err != nil {
		return err
	}
	s, keys, err := f.openWithKeys(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	r, err := restore.Restore(ctx,
		p.Of(a.node(), restore.Options{Store: s, Epoch: f.epoch, To: target, Keys: keys, AcceptLoss: b.AcceptLoss,
			Build:   b,
			Waiting: a.waiting(f.url), Progress: a.meter("restoring"), Log: a.log}))
	if err != nil {
		return err
	}
	if f.out == "json" {
		return report.JSON(a.stdout, r)
	}
	a.printRestored(r)
	return nil
}

func (a *app) moment(flag, typed string) (restore.Target, error) {
	to, err := restore.ParseTarget(typed)
	if err != nil {
		return to, config.Usagef("%s: %w", flag, err)
	}
	sources.SayMoment(a.stderr, flag, to)
	return to, nil
}

// forLooking gives the seed a name and a URL on a machine that is no node, where nobody will join
// it.
func (a *app) forLooking(f *seedFlags) {
	if _, err := a.node().Identity(); errors.Is(err, fs.ErrNotExist) {
		f.o.Name, f.o.PeerURL = cmp.Or(f.o.Name, "restored"), cmp.Or(f.o.PeerURL, "http://127.0.0.1:2380")
	}
}

// waiting asks the agents since when the archive has lacked something, if this machine may ask
// them.
func (a *app) waiting(url string) func(context.Context, archive.Timeline) time.Time {
	return func(ctx context.Context, t archive.Timeline) (since time.Time) {
		if _, err := a.node().Identity(); err != nil && len(a.set.Agents) == 0 {
			return since
		}
		ctx, cancel := a.bounded(ctx)
		defer cancel()
		for _, b := range a.shippers(ctx) {
			if b.URL != url || b.Epoch != t.Epoch || b.Phase == wire.BackupRests {
				continue
			}
			if b.Phase == wire.BackupShips && b.Behind.IsZero() {
				return time.Time{} // one that has everything is enough
			}
			if since.IsZero() || b.Behind.Before(since) {
				since = b.Behind
			}
		}
		return since
	}
}

func (a *app) printRestored(r restore.Report) {
	a.sayf("from      %s, full snapshot at entry %d, %s\n", r.Timeline, r.Full.Last,
		report.Count(r.Segments, "segment"))
	a.printf("reached   entry %d, revision %d%s\n", r.Index, r.Revision, momentText(r.Checkpoint))
	a.printf("becomes   member %s of cluster %s, in %s, at revision %d\n", r.Build.New.MemberID, r.Build.New.ClusterID,
		r.Build.Out, r.Build.Revision)
	a.printf("took      %.1f s to read, %.1f s to build; %d entries replayed by etcd %s\n", r.Seconds,
		r.Build.Seconds.Sum(), r.Entries, r.Build.Etcd)
	if with := r.Build.EncryptedWith; len(with) > 0 {
		a.sayf("needs     %s, in every apiserver's encryption configuration\n", strings.Join(with, ", "))
	}
	for _, l := range append(r.Losses, r.Bad...) {
		a.sayf("lacks     %s\n", l)
	}
	for _, n := range r.Notes {
		a.sayf("note      %s\n", a.told(n))
	}
}

func momentText(c archive.Checkpoint) string {
	if c.Time.IsZero() {
		return ""
	}
	return fmt.Sprintf(", as of %s", text.Time(c.Said()))
}
