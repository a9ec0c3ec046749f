package slots

import (
	"fmt"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/local"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/state"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/version"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// obstacle looks for an entry that e cannot read, in a log that an etcd of version from has used.
func (sl *Slots) obstacle(slot wire.Slot, from string, e local.Etcd) (*datadir.Obstacle, error) {
	if local.CompareMinor(from, e.Version) == 0 {
		return nil, nil
	}
	minor, _ := version.ParseMinor(e.Version)
	return datadir.LastObstacle(sl.Identity.SlotDir(slot), minor)
}

func (sl *Slots) snapshotDue(o *datadir.Obstacle, e local.Etcd) error {
	return sl.Identity.Refusal("LogOfOtherVersion",
		fmt.Sprintf("entry %d of the log is %s, on which etcd %s would end", o.Index, o.What, e.Version),
		"a snapshot after this entry, taken by the etcd that ran last", "")
}

// snapshotRun is what the slot has to run once before e can read its log, nil if nothing. etcd has
// no call for a snapshot. It takes one when more than --snapshot-count entries follow the last
// (3.6.16, server/etcdserver/server.go, shouldSnapshotToDisk). The highest count that does it slows
// the member least.
func (sl *Slots) snapshotRun(slot wire.Slot, r state.Slot, from string, e local.Etcd) (*state.Run, error) {
	o, err := sl.obstacle(slot, from, e)
	if o == nil {
		return nil, err
	}
	count := int64(max(max(o.Commit, o.Index)-o.Snapshot-1, 1))
	has := int64(wire.SettingsOf(r.Args).SnapshotCount)
	if has != 0 && has <= count || local.CompareMinor(e.Version, from) < 0 {
		return nil, sl.snapshotDue(o, e) // it is about to take one, as in each downgrade
	}
	sl.Log.Info("etcd takes a snapshot before its upgrade", "slot", slot, "entry", o.Index, "holds", o.What)
	run := r.With(wire.FlagSnapshotCount, count)
	return &run, nil
}
