package driver

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/version"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// LargestDB is the size of the largest database of a running etcd, 0 if none answers.
func (v *View) LargestDB() (size int64) {
	for _, nv := range v.Nodes {
		for _, sl := range nv.slots() {
			if sl.Etcd != nil {
				size = max(size, sl.Etcd.DBSize)
			}
		}
	}
	return size
}

// Impossible finds a setting of a complete spec that must not be stored. What is stored passes.
func (v *View) Impossible(want wire.Spec) *wire.SettingProblem {
	stored := cmp.Or(v.Spec, &wire.Spec{})
	if p := want.Settings.Impossible(stored.Settings, v.LargestDB()); p != nil {
		return p
	}
	if want.EtcdVersion == stored.EtcdVersion && slices.Equal(want.Settings.Extra, stored.Settings.Extra) {
		return nil
	}
	return want.Settings.NotTakenBy(cmp.Or(version.MinorOf(strings.TrimPrefix(want.EtcdVersion, "v")),
		v.State.ClusterVersion))
}

// saferSettings are for a member that starts while another one stays clear of the spec's settings,
// as after a roll that was taken back. One member at its quota would end the writes of all.
func (v *View) saferSettings() *wire.Settings {
	for _, m := range v.Members {
		_, sl := v.SlotOfMember(m.ID)
		if v.Spec == nil || sl == nil || len(sl.Process.Args) == 0 {
			continue
		}
		if runs := wire.SettingsOf(sl.Process.Args); v.Spec.Settings.Impossible(runs, v.LargestDB()) != nil {
			runs.Extra = nil // the new member may be of a version that spells them differently
			return &runs
		}
	}
	return nil
}
