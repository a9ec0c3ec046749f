package wanted

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// SettingFlags are the command line's names for etcd's flags.
var SettingFlags = map[string]string{wire.FlagQuota: "quota-bytes", wire.FlagHeartbeat: "heartbeat-interval",
	wire.FlagElection: "election-timeout", wire.FlagSnapshotCount: "snapshot-count"}

// Settings is a change of the stored settings.
type Settings struct {
	// Own has those with a flag of their own. Zero leaves one as it is.
	Own wire.Settings
	// Set are extra arguments as NAME=VALUE, and Unset names of such, with or without the dashes.
	Set, Unset []string
}

// Check refuses what is wrong in any cluster.
func (s Settings) Check() error {
	if s.Own.Equal(wire.Settings{}) && len(s.Set)+len(s.Unset) == 0 {
		return config.Usagef("no setting is named; give one, as in --quota-bytes 4Gi")
	}
	for _, name := range s.Unset {
		if !slices.Contains(wire.ExtraFlags, strings.TrimPrefix(name, "--")) {
			return config.Usagef("--unset %s: the extra arguments are %s", name, strings.Join(wire.ExtraFlags, ", "))
		}
		if hasFlag(s.Set, name) {
			return config.Usagef("both --set and --unset name %s; give one of them", name)
		}
	}
	if err := wire.CheckExtra(s.extra(nil)); err != nil {
		return config.Usagef("--set: %v", err)
	}
	return nil
}

func hasFlag(args []string, arg string) bool {
	name := func(arg string) string { return strings.Split(strings.TrimPrefix(arg, "--"), "=")[0] }
	return slices.ContainsFunc(args, func(a string) bool { return name(a) == name(arg) })
}

// extra is never nil, which in a wish would leave the stored arguments.
func (s Settings) extra(stored []string) []string {
	out := slices.DeleteFunc(append([]string{}, stored...), func(arg string) bool {
		return hasFlag(s.Set, arg) || hasFlag(s.Unset, arg)
	})
	for _, arg := range s.Set {
		out = append(out, "--"+strings.TrimPrefix(arg, "--"))
	}
	return out
}

// Wish is the spec that makes the change, or the refusal of it.
func (s Settings) Wish(ctx context.Context, d *driver.Driver) (wish wire.Spec, err error) {
	v, err := d.Look(ctx)
	if err != nil {
		return wish, err
	}
	switch silent := report.SilentNodes(v); {
	case len(silent) == len(v.Nodes):
		return wish, report.NoAnswer(silent)
	case v.Spec == nil:
		return wish, &wire.Refusal{Name: "NoSpec", Found: "no agent that answers stores a desired spec",
			Want: "this command on a node that has a member"}
	case v.Spec.Target != wire.TargetMembers:
		return wish, &wire.Refusal{Name: "SettingsOfSeed", Found: "the spec wants a seed", Want: "managed members"}
	}
	s.Own.Extra = s.extra(v.Spec.Settings.Extra)
	wish = v.Spec.ByHand(s.Own)
	if p := v.Impossible(wish.Over(*v.Spec)); p != nil {
		return wish, &wire.Refusal{Name: "ImpossibleSettings",
			Found: p.Found("--" + cmp.Or(SettingFlags[p.Flag], p.Flag)), Want: p.Want}
	}
	return wish, nil
}
