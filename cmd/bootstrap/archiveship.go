package main

import (
	"context"
	"fmt"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/internal/caller"

	"github.com/etcd-selfhost/etcd-selfhost/internal/thisnode"

	"github.com/spf13/cobra"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/backup"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

type shipFlags struct {
	caller.Member
	thisnode.Shipped
	recipients string
	fullEvery  time.Duration
	once       bool
}

func (a *app) archiveShipCmd() *cobra.Command {
	var f shipFlags
	cmd := &cobra.Command{
		Use:   "ship --url URL",
		Short: "Upload the data of this node's member to an archive, by hand",
		Long: `ship uploads the data of a running member to an archive, until you stop it:
first a full snapshot, then every write about a second after it was made.

You rarely need it: after 'bootstrap archive set' the agents do this by
themselves. Use ship for an etcd that bootstrap does not run. The archive must
exist: 'bootstrap archive create'.

ship only reads the member's log. If the archive cannot be reached, ship keeps
the log on this disk, beside the data directory, and uploads it later. Several
nodes may ship at the same time. If the member's data does not continue the
archive's, because the machine was copied or set back, ship writes to a branch.`,
		Example: `  bootstrap archive ship --url file:///backup/etcd
  bootstrap archive ship --url file:///backup/etcd --age-recipients /etc/etcd-selfhost/age.pub --full-every 1h`,
		RunE: a.verb(func(ctx context.Context, _ []string) error { return a.archiveShip(ctx, f) }),
	}
	memberFlag(cmd, &f.Member)
	fl := cmd.Flags()
	bind(cmd, &f.URL, "url", "`URL` of the archive")
	bind(cmd, &f.Dir, "data-dir", "data `DIR` of the member (default: this node's)")
	bind(cmd, &f.Staging, "staging-dir", "keep links to the log in `DIR`, on the same disk (default: "+
		"DATA-DIR.shipping)")
	bind(cmd, &f.recipients, "age-recipients", "encrypt for the age public keys in `FILE` (default: no encryption)")
	bind(cmd, &f.Epoch, "epoch", "`NUMBER` of the member's epoch (default: this node's)")
	bind(cmd, &f.fullEvery, "full-every", "how often a full snapshot is taken (default: only when one is needed)")
	bind(cmd, &f.once, "once", "upload what is there, and end")
	bind(cmd, &f.Beside, "cluster", "share the archive with the cluster that has this `ID`")
	a.set.Bind(fl, config.State)
	return cmd
}

func (a *app) archiveShip(ctx context.Context, f shipFlags) error {
	if f.URL == "" {
		return config.Usagef("--url is missing: file:///DIR or s3://BUCKET/PREFIX")
	}
	if _, err := archive.ParseURL(f.URL); err != nil {
		return err
	}
	if err := a.node().ShipDefaults(&f.Shipped); err != nil {
		return err
	}
	o := backup.Options{Dir: f.Dir, Staging: f.Staging, FullEvery: f.fullEvery, Log: a.log}
	if f.recipients != "" {
		var err error
		if o.To, err = thisnode.ReadRecipients(f.recipients); err != nil {
			return err
		}
	}
	f.Member.Ships = true
	m, err := caller.OpenMember(a.set, f.Member)
	if err != nil {
		return err
	}
	defer m.Close()
	o.Member = m
	if err := a.node().Credentials(); err != nil {
		return err
	}
	if o.Store, err = archive.Open(ctx, f.URL); err != nil {
		return err
	}
	defer o.Store.Close()
	call, cancel := context.WithTimeout(ctx, 10*time.Second)
	st, err := m.Status(call)
	cancel()
	if err != nil {
		return fmt.Errorf("ask the member at %s: %w", m.Endpoint, err)
	}
	a.node().ShipAs(&o, f.Shipped, wire.ID(st.GetHeader().GetClusterId()))
	unlock, err := backup.Alone(o.Staging)
	if err != nil {
		return fmt.Errorf("another process already uploads this log, perhaps the agent's: %w", err)
	}
	defer unlock()
	s := backup.NewShipper(o)
	if !f.once {
		s.Run(ctx)
		return nil
	}
	if st, err = s.Look(ctx); err == nil {
		err = s.Ship(ctx, st)
	}
	if err == nil { // is it there?
		err = s.Watch(ctx, st)
	}
	if err != nil {
		return err
	}
	a.printf("uploaded up to entry %d\n", s.State().Index)
	return nil
}
