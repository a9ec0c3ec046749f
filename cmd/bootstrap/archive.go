package main

import (
	"context"

	"github.com/etcd-selfhost/etcd-selfhost/internal/thisnode"

	"filippo.io/age"
	"github.com/spf13/cobra"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
)

func (a *app) archiveCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "archive", Short: "Keep all data outside of the nodes, and restore any moment of it",
		Long: `archive keeps all data of the cluster outside of its nodes, so that you can
restore any moment, even if every disk is lost.

'bootstrap archive set URL' switches it on. From then on the agents upload every
write about a second after it was made, and a full snapshot every day.

An archive is a directory or an S3 bucket:

    file:///DIR
    s3://BUCKET/PREFIX?region=R&endpoint=URL&path-style=BOOL&ca=FILE

The S3 credentials are never part of the URL. They come from AWS_ACCESS_KEY_ID
and AWS_SECRET_ACCESS_KEY, from archive.env in this node's state directory, from
a shared credentials file, or from the role of the machine.

An archive that cannot be reached or recognised is an error. It is never taken
for an empty one.`}
	cmd.AddCommand(a.archiveCreateCmd(), a.archiveSetCmd(), a.archiveUnsetCmd(), a.archiveShipCmd(),
		a.archiveStatusCmd(), a.archiveListCmd(), a.archiveVerifyCmd(), a.archiveRestoreCmd(), a.archivePastCmd(),
		a.archiveFindCmd(), a.archivePruneCmd(), a.archiveCheckCmd(), a.archiveRepairCmd(), a.archiveCompanionCmd())
	return cmd
}

// pastFlag binds the flags that say whose data is meant.
func pastFlag(cmd *cobra.Command, p *thisnode.Past) {
	bind(cmd, &p.Cluster, "cluster", "use the data of the cluster with `ID` (default: this node's, or the only one "+
		"there)")
	bind(cmd, &p.Branch, "branch", "use the branch with this `ID`, if the epoch has several; main is the first")
}

type archiveFlags struct {
	url, out, key string
	epoch         uint64
}

func (f *archiveFlags) bind(cmd *cobra.Command) {
	bind(cmd, &f.url, "url", "`URL` of the archive (default: this cluster's archive)")
	outputFlag(cmd, &f.out)
}

func (f *archiveFlags) open(ctx context.Context) (*archive.Store, error) {
	if f.url == "" {
		return nil, config.Usagef("--url is missing: file:///DIR or s3://BUCKET/PREFIX")
	}
	if _, err := archive.ParseStoredURL(f.url); err != nil {
		return nil, config.Usagef("--url: %w", err)
	}
	return archive.Open(ctx, f.url)
}

// openWithKeys reads the keys first, so that a wrong file of keys costs no call to the archive.
func (f *archiveFlags) openWithKeys(ctx context.Context) (*archive.Store, []age.Identity, error) {
	keys, err := thisnode.AgeKeys(f.key)
	if err != nil {
		return nil, nil, err
	}
	s, err := f.open(ctx)
	return s, keys, err
}

func (a *app) archiveCreateCmd() *cobra.Command {
	var f archiveFlags
	cmd := &cobra.Command{
		Use:   "create --url URL",
		Short: "Create an archive in an empty bucket or directory",
		Long: `create makes an empty bucket, prefix or directory an archive. An archive that is
already there stays as it is.

'bootstrap archive set' does this for you. You need create only before
'bootstrap archive ship'. No other command makes an archive of an empty
directory: it may be a disk that is not mounted.`,
		Example: `  bootstrap archive create --url file:///backup/etcd
  bootstrap archive create --url 's3://backups/etcd?endpoint=https://10.0.0.5:7070&ca=/etc/s3-ca.crt'`,
		RunE: a.verb(func(ctx context.Context, _ []string) error {
			if f.url == "" {
				return config.Usagef("--url is missing: file:///DIR or s3://BUCKET/PREFIX")
			}
			if _, err := archive.ParseURL(f.url); err != nil {
				return err
			}
			if err := a.node().Credentials(); err != nil {
				return err
			}
			s, err := archive.Create(ctx, f.url)
			if err != nil {
				return err
			}
			a.printf("archive %s is ready\n", s.URL())
			return s.Close()
		}),
	}
	bind(cmd, &f.url, "url", "`URL` of the archive")
	a.set.Bind(cmd.Flags(), config.State)
	return cmd
}
