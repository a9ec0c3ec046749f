package slots

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/process"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/state"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/member"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// Record notes what shows by itself: that a slot's log exists, where it lies, the IDs that a seed
// got, and that a member which was upgraded serves again.
func (sl *Slots) Record(ctx context.Context) error {
	var err error
	for _, slot := range state.Slots {
		if !sl.mu[slot].TryLock() {
			continue // being changed; the next look comes soon
		}
		err = errors.Join(err, sl.recordSlot(slot), sl.recordDisk(slot), sl.served(ctx, slot))
		sl.mu[slot].Unlock()
		sl.beginTry(slot)
	}
	return err
}

// recordSlot notes once that the slot has a log. etcd makes its first log file in another place
// and renames the directory when the metadata is in it.
func (sl *Slots) recordSlot(slot wire.Slot) error {
	r := sl.State.Slot(slot)
	if !r.Wanted || len(r.Args) == 0 {
		return nil
	}
	if !r.Recorded {
		if wals, err := filepath.Glob(filepath.Join(text.Literal(sl.Identity.SlotDir(slot)), "member", "wal",
			"*.wal")); err != nil || len(wals) == 0 {
			return err
		}
		if r.Assigned == 0 {
			if err := sl.recordSeed(&r); err != nil {
				return err
			}
		}
		r.Recorded = true
		if err := sl.State.SetSlot(slot, r); err != nil {
			return err
		}
		sl.Log.Info("data directory recorded", "slot", slot, "memberID", r.Assigned, "clusterID", r.ClusterID)
	}
	if slot == wire.SlotSeed {
		return sl.firstTargets(r)
	}
	return nil
}

// recordDisk notes once per process, while its log is there, where the slot's directory lies. The
// caller holds the slot.
func (sl *Slots) recordDisk(slot wire.Slot) error {
	r := sl.State.Slot(slot)
	if !r.Wanted || !r.Recorded {
		return nil
	}
	p, err := sl.Runtime.Process(process.Name(slot))
	if err != nil || p.State == wire.ProcDown || sl.diskOf[slot] == p.PID {
		return err
	}
	dir := sl.Identity.SlotDir(slot)
	if wals, err := filepath.Glob(filepath.Join(text.Literal(dir), "member/wal/*.wal")); err != nil || len(wals) == 0 {
		return err
	}
	d, there, err := datadir.DiskOf(dir)
	switch {
	case errors.Is(err, datadir.ErrDiskUnknown): // nothing is attested of this slot
		sl.Log.Warn("the agent cannot tell which filesystem the data directory is on", "dir", dir, "error", err)
	case err != nil:
		return err
	case there && (r.Disk == nil || *r.Disk != d):
		r.Disk = &d
		if err := sl.State.SetSlot(slot, r); err != nil {
			return err
		}
	}
	sl.diskOf[slot] = p.PID
	return nil
}

// recordSeed computes the IDs that follow from the seed's arguments and records them in the epoch.
// The start check then accepts only a directory with these IDs.
func (sl *Slots) recordSeed(r *state.Slot) error {
	flags := member.Flags(r.Args)
	m, c, err := member.NewIDs(flags["name"], flags["initial-cluster"], flags["initial-cluster-token"])
	if err != nil {
		return err
	}
	r.Assigned, r.ClusterID = m, c
	epoch, _, _ := sl.State.View()
	epoch.SeedID, epoch.ClusterID = m, c
	return sl.State.SetEpoch(epoch)
}

// firstTargets makes the seed the proxy's only target if there are no targets yet. The seed's IDs
// are recorded before.
func (sl *Slots) firstTargets(r state.Slot) error {
	if _, found, err := state.ReadTargets(sl.Identity); found || err != nil || r.ClusterID == 0 {
		return err
	}
	return sl.State.WriteTargets(r.ClusterID, sl.OwnSeed(r.Assigned), "")
}

// OwnSeed returns this node's seed as the proxy's only target.
func (sl *Slots) OwnSeed(id wire.ID) []wire.ProxyTarget {
	return []wire.ProxyTarget{{Node: sl.Identity.Node.Name, Slot: wire.SlotSeed, MemberID: id,
		Address: sl.Identity.Node.HostPort(sl.Identity.Ports.SeedClient), Mode: wire.Serve}}
}
