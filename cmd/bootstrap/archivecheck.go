package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"
	"github.com/spf13/cobra"
)

func (a *app) archiveCheckCmd() *cobra.Command {
	var f archiveFlags
	cmd := &cobra.Command{
		Use:   "check [URL]",
		Short: "Test whether a bucket or directory can hold an archive",
		Long: `check tests whether a bucket or directory can do what an archive needs. It
writes, reads, lists and deletes two test objects, as the agents do. If
something does not work, it says which setting of the URL or which permission
helps.

It does not touch the data of an archive, and leaves nothing behind. The result
holds only for this machine and its credentials. Without a URL it tests the
archive of this cluster.

Exit codes:

    0  everything that an archive needs works
    1  something does not work`,
		Example: `  bootstrap archive check
  bootstrap archive check 's3://backups/etcd?endpoint=https://10.0.0.5:7070&ca=/etc/s3-ca.crt'`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 || len(args) == 1 && f.url != "" {
				return fmt.Errorf("takes one URL, but also got %q", args[len(args)-1])
			}
			return nil
		},
		RunE: a.verb(func(ctx context.Context, args []string) error {
			if len(args) == 1 {
				f.url = args[0]
			}
			return a.archiveCheck(ctx, f)
		}),
	}
	f.bind(cmd)
	a.set.Bind(cmd.Flags(), config.State)
	return cmd
}

func (a *app) archiveCheck(ctx context.Context, f archiveFlags) error {
	if err := a.ownArchive(&f); err != nil {
		return err
	}
	loc, err := archive.ParseStoredURL(f.url)
	if err != nil {
		return config.Usagef("%w", err)
	}
	good := true
	all, err := archive.Check(ctx, f.url, func(found archive.Finding) {
		if good = good && found.OK; f.out != "json" {
			a.printf("%s\n", found)
		}
	})
	if err != nil {
		return err
	}
	if f.out == "json" {
		err = report.JSON(a.stdout, struct {
			V        int               `json:"v"`
			URL      string            `json:"url"`
			OK       bool              `json:"ok"`
			Findings []archive.Finding `json:"findings"`
		}{1, loc.String(), good, all})
	}
	if err == nil && !good {
		return errors.New("this place cannot hold an archive as it is; the lines above say what to change")
	}
	return err
}

// checkedArchive refuses a place that cannot hold an archive, and warns of all else that does not
// work there. It uses this node's credentials.
func (a *app) checkedArchive(ctx context.Context, url string) error {
	if err := a.node().Credentials(); err != nil {
		return err
	}
	slow := time.AfterFunc(2*time.Second, func() {
		a.log.Info("trying what the archive's place can do, with an object of 8 MiB")
	})
	defer slow.Stop()
	all, err := archive.Check(ctx, url, nil)
	if err != nil {
		return err
	}
	for _, f := range all {
		switch {
		case f.OK:
		case f.Needed:
			return fmt.Errorf("the archive's place does not do what is needed; to %s", f)
		default:
			a.printf("WARNING: to %s\n", f)
		}
	}
	return nil
}

func (a *app) archiveRepairCmd() *cobra.Command {
	var f archiveFlags
	var dry bool
	cmd := &cobra.Command{
		Use:   "repair [--url URL]",
		Short: "Write the archive's description files again if they were deleted",
		Long: `repair writes archive.json and each timeline.json again if one is missing or
damaged. They are the oldest files of an archive, so a lifecycle rule of a
bucket deletes them first.

repair does not touch the data, and takes what it writes from the data. There is
no hurry: an archive can be read without these files, and the agents write them
again when they next begin to upload. Missing data cannot be repaired: see
'bootstrap archive verify'.`,
		Example: `  bootstrap archive repair --dry-run
  bootstrap archive repair --url file:///backup/etcd`,
		RunE: a.verb(func(ctx context.Context, _ []string) error { return a.archiveRepair(ctx, f, dry) }),
	}
	f.bind(cmd)
	bind(cmd, &dry, "dry-run", "say what is missing, and write nothing")
	a.set.Bind(cmd.Flags(), config.State)
	return cmd
}

func (a *app) archiveRepair(ctx context.Context, f archiveFlags, dry bool) error {
	s, err := a.openOwn(ctx, &f)
	if err != nil {
		return err
	}
	defer s.Close()
	done, err := s.Repair(ctx, dry)
	if err != nil {
		return err
	}
	if f.out == "json" {
		return report.JSON(a.stdout, struct {
			V        int                `json:"v"`
			URL      string             `json:"url"`
			DryRun   bool               `json:"dryRun"`
			Repaired []archive.Repaired `json:"repaired"`
		}{1, s.URL(), dry, done})
	}
	for _, r := range done {
		word := "put back"
		if dry {
			word = "would be put back"
		}
		a.sayf("%s (%s): it was %s, and %s\n", r.Key, r.What, r.Why, word)
	}
	if len(done) == 0 {
		a.printf("archive %s has all its description files\n", s.URL())
	}
	return nil
}
