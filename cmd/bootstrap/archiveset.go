package main

import (
	"context"
	"errors"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/internal/caller"
	"github.com/etcd-selfhost/etcd-selfhost/internal/thisnode"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/backup"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/restore"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/spf13/cobra"
)

type setFlags struct {
	ship, full, verify, window time.Duration
	hourly, daily, weekly      int
	recipients                 string
	unseen                     bool
	clusters                   []string
}

func (a *app) archiveSetCmd() *cobra.Command {
	var f setFlags
	cmd := &cobra.Command{
		Use:   "set URL",
		Short: "Have the agents upload all data to an archive",
		Long: `set makes the agents upload all data of the cluster to the archive at URL: first
a full snapshot, then every write about a second after it was made. One node
uploads at a time; if it fails, another takes over. The flags replace what was
set before.

Every node must reach URL by itself, so a directory has to be mounted on all of
them. Each node has its own S3 credentials: write AWS_ACCESS_KEY_ID=… and
AWS_SECRET_ACCESS_KEY=… to archive.env in its state directory (mode 0600), or
use the role of the machine.

An empty bucket or directory becomes an archive. An archive that has this
cluster's earlier data, or that of the cluster it came from, is continued. set
refuses the archive of another cluster, and names that cluster: give each its
own place.

If an EtcdCluster names a backup, the operator sets that one again.`,
		Example: `  bootstrap archive set 's3://backups/etcd?region=eu-central-1' --full-every 6h
  bootstrap archive set file:///mnt/backup/etcd --age-recipients age.pub --keep-window 48h --keep-daily 14`,
		Args: wordOf("the archive's URL: file:///DIR or s3://BUCKET/PREFIX"),
		RunE: a.verb(func(ctx context.Context, args []string) error { return a.archiveSet(ctx, f, args[0]) }),
	}
	bind(cmd, &f.ship, "ship-every", "how often the log is uploaded (default: 1s)")
	bind(cmd, &f.full, "full-every", "how often a full snapshot is taken; -1s for never (default: 24h)")
	bind(cmd, &f.verify, "verify-every", "how often the archive is tested by a restore; -1s for never (default: 24h)")
	bind(cmd, &f.window, "keep-window", "how long any moment can be restored (without any --keep flag: for ever)")
	bind(cmd, &f.hourly, "keep-hourly", "keep one full snapshot for each of the last `N` hours")
	bind(cmd, &f.daily, "keep-daily", "keep one full snapshot for each of the last `N` days")
	bind(cmd, &f.weekly, "keep-weekly", "keep one full snapshot for each of the last `N` weeks")
	bind(cmd, &f.recipients, "age-recipients", "encrypt for the age public keys in `FILE` (default: no encryption)")
	bind(cmd, &f.unseen, "unseen", "do not check URL from this machine, which cannot reach it; the nodes can")
	bind(cmd, &f.clusters, "cluster", "share the archive with the cluster that has this `ID`; neither stops the other")
	a.clientFlags(cmd)
	return cmd
}

func (f *setFlags) backup(url string) (*wire.Backup, error) {
	if _, err := archive.ParseURL(url); err != nil {
		return nil, config.Usagef("%w", err)
	}
	b := &wire.Backup{URL: url, ShipEveryMillis: f.ship.Milliseconds(), FullEveryMillis: f.full.Milliseconds(),
		VerifyEveryMillis: f.verify.Milliseconds(),
		Retention: wire.Retention{WindowMillis: f.window.Milliseconds(), Hourly: f.hourly, Daily: f.daily,
			Weekly: f.weekly}}
	if f.recipients != "" {
		var err error
		if b.Encryption.Recipients, _, err = archive.ReadRecipients(f.recipients); err != nil {
			return nil, err
		}
	}
	if err := b.Check(); err != nil {
		return nil, config.Usagef("%w", err)
	}
	return b, nil
}

func (a *app) archiveSet(ctx context.Context, f setFlags, url string) error {
	b, err := f.backup(url)
	if err != nil {
		return err
	}
	var month string
	err = a.withSpec(ctx, func(ctx context.Context, c *caller.Client, d *driver.Driver) error {
		v, err := d.Look(ctx)
		if err != nil {
			return err
		}
		b.Beside = thisnode.Besides(f.clusters, url, v.Spec)
		switch {
		case v.Spec == nil: // refused below
		case f.unseen:
			peers := agentclient.NewClient(c.TLS, c.Ports.Agent)
			defer peers.Close()
			err = thisnode.JoinsUnseen(ctx, peers, v, *b)
		default:
			month, err = a.joinsHere(ctx, v, b)
		}
		if err != nil {
			return err
		}
		return d.Store(ctx, "a person named an archive", func(s *wire.Spec) { s.Backup = b })
	})
	if err != nil {
		return err
	}
	a.tellf("the agents now upload to %s; `bootstrap status` shows how far they are\n", url)
	if month != "" {
		a.printf("%s\n", month)
	}
	if !f.unseen {
		a.besideItsData(url)
	}
	return nil
}

func (a *app) archiveUnsetCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "unset",
		Short: "Stop uploading to the archive; what is in it stays",
		Long: `WARNING: without an archive, a lost disk takes with it what only that disk
holds.

unset makes the agents stop uploading to the archive. What is in the archive
stays.`,
		RunE: a.verb(func(ctx context.Context, _ []string) error {
			err := a.withSpec(ctx, func(ctx context.Context, _ *caller.Client, d *driver.Driver) error {
				return d.Store(ctx, "a person wants no archive", func(s *wire.Spec) { s.Backup = &wire.Backup{} })
			})
			if err != nil {
				return err
			}
			a.printf("the agents no longer upload to an archive; what is in it stays\n")
			return nil
		}),
	}
	a.clientFlags(cmd)
	return cmd
}

// withSpec calls do with a driver that may change the stored spec.
func (a *app) withSpec(ctx context.Context, do func(context.Context, *caller.Client, *driver.Driver) error) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	ctx, cancel := a.bounded(ctx)
	defer cancel()
	cfg := c.Config(a.set, a.log)
	release, err := c.Hold(a.set.StateDir, "archive set", &cfg)
	if err != nil {
		return err
	}
	defer release()
	d := driver.New(cfg)
	defer d.Close()
	return do(ctx, c, d)
}

// ownArchive fills in the URL from this node's spec if none was given, and gives this process the
// node's credentials.
func (a *app) ownArchive(f *archiveFlags) error {
	if f.url == "" {
		spec, err := a.node().Spec()
		if err != nil {
			return err
		}
		if !spec.Backup.On() {
			return config.Usagef("--url is missing, and this node has no archive; `bootstrap archive set URL` gives " +
				"it one")
		}
		f.url = spec.Backup.URL
	} else if _, err := archive.ParseURL(f.url); err != nil {
		return config.Usagef("--url: %w", err)
	}
	return a.node().Credentials()
}

// openOwn opens the archive of --url, or else this node's own.
func (a *app) openOwn(ctx context.Context, f *archiveFlags) (*archive.Store, error) {
	if err := a.ownArchive(f); err != nil {
		return nil, err
	}
	return f.open(ctx)
}

// joinsHere makes an empty place an archive, and checks whose data an existing one has.
func (a *app) joinsHere(ctx context.Context, v *driver.View, b *wire.Backup) (month string, err error) {
	if err := a.checkedArchive(ctx, b.URL); err != nil {
		return "", err
	}
	s, err := archive.Create(ctx, b.URL)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	g := thisnode.GuestOf(v)
	g.Beside = b.Beside
	if err := restore.Joins(ctx, s, v.Epoch.Number, g); err != nil {
		return "", err
	}
	return a.node().Month(ctx, s, b), nil
}

// besideItsData warns if the archive lies on a disk of this node: it is then lost with the data
// that it should outlive, and no other node can reach it.
func (a *app) besideItsData(url string) {
	loc, err := archive.ParseURL(url)
	id, found, nerr := thisnode.Stored(a.set.StateDir)
	if err != nil || nerr != nil || !found || loc.Dir == "" {
		return
	}
	var disk string
	switch backup.OwnDisk(loc.Dir, id.DataDir) {
	case wire.DiskOfData:
		disk = "the disk of this node's data"
	case wire.DiskOfSystem:
		disk = "this node's system disk"
	default:
		return
	}
	a.printf("WARNING: %s is on %s. If that disk is lost, the archive is lost too, and no other node can go on with "+
		"it.\n  Use a bucket, or a directory that every node mounts from elsewhere.\n", loc.Dir, disk)
}
