package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/etcd-selfhost/etcd-selfhost/internal/wanted"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

const settingsHelp = `settings gives the members other settings of etcd. It talks to the agents only,
so it also works when a setting keeps Kubernetes from writing.

The members are restarted one after the other; a single member is away for that
moment. A higher quota also clears the alarm NOSPACE. What you do not name stays
as it is. A value that would shut out the apiserver is refused, and a member
that refuses writes after its restart goes back to what it ran.

An operator does not bring a replaced value back. It refuses an EtcdCluster that
still has it, so make the same change there afterwards.

You can interrupt settings at any moment: the same command goes on from there.`

func (a *app) settingsCmd() *cobra.Command {
	var change wanted.Settings
	cmd := &cobra.Command{
		Use:   "settings",
		Short: "Change etcd's settings on all members, without the API",
		Long:  settingsHelp,
		Example: `  # Raise the quota
  bootstrap settings --quota-bytes 4Gi

  # Take an extra argument back
  bootstrap settings --unset max-request-bytes`,
	}
	cmd.RunE = a.verb(func(ctx context.Context, _ []string) error {
		for _, name := range wanted.SettingFlags {
			if f := cmd.Flags().Lookup(name); f.Changed && (f.Value.String() == "0" || f.Value.String()[0] == '-') {
				return config.Usagef("--%s is %s; give a number above 0", name, f.Value)
			}
		}
		if err := change.Check(); err != nil {
			return err
		}
		return a.changeSettings(ctx, change)
	})
	bind(cmd, &change.Own.QuotaBytes, "quota-bytes", "stop taking writes at this size in `BYTES`, such as 8Gi")
	bind(cmd, &change.Own.HeartbeatMillis, "heartbeat-interval", "etcd's heartbeat interval in `MS`")
	bind(cmd, &change.Own.ElectionMillis, "election-timeout", "etcd's election timeout in `MS`")
	bind(cmd, &change.Own.SnapshotCount, "snapshot-count", "number of `ENTRIES` between two internal snapshots")
	bind(cmd, &change.Set, "set", "give etcd an extra argument, as `NAME=VALUE`")
	bind(cmd, &change.Unset, "unset", "take the extra argument `NAME` away")
	complete(cmd, "unset", wire.ExtraFlags...)
	a.clientFlags(cmd)
	return cmd
}

func (a *app) changeSettings(ctx context.Context, change wanted.Settings) error {
	var wish wire.Spec
	err := a.drive(ctx, journey{verb: "settings", nothing: "every member runs with these settings",
		want: func(ctx context.Context, d *driver.Driver) (_ wire.Spec, err error) {
			wish, err = change.Wish(ctx, d)
			return wish, err
		}})
	if err == nil && len(wish.Replaced) > 0 {
		a.printf("Make the same change in spec.settings of the EtcdCluster: the operator refuses\n" +
			"an object that still has the old value.\n")
	}
	return err
}
