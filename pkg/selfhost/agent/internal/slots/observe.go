package slots

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/child"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/evidence"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/process"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// LastEnd says why a process ended that is down, if that is known.
func (sl *Slots) LastEnd(n process.Name) string {
	p, err := sl.Runtime.Process(n)
	if err != nil || p.State != wire.ProcDown || p.LastExit == "" {
		return ""
	}
	return "; it is down: " + p.LastExit
}

// Observe looks at a slot: its process, its etcd, or its stopped directory.
func (sl *Slots) Observe(ctx context.Context, slot wire.Slot) wire.SlotStatus {
	r := sl.State.Slot(slot)
	s := wire.SlotStatus{Slot: slot, Assigned: r.Assigned, Recorded: r.Recorded, Wanted: r.Wanted,
		Parked: r.Parked != "", LateRestarts: r.LateRestarts, Image: r.Image.Name}
	p, err := sl.Runtime.Process(process.Name(slot))
	s.Process = p
	if err != nil {
		s.Reason = err.Error()
		return s
	}
	_, spec, _ := sl.State.View()
	s.RollFailed = rollFailed(spec, r)
	if p.State == wire.ProcDown {
		sl.observeStopped(ctx, &s)
		if s.Class == wire.ClassWhole && lostEntries(p.LastExit) {
			s.Class, s.Reason = wire.ClassPart,
				"data went back: its etcd ended because its log lacks entries that it had told its leader of"
		}
		s.Gone = evidence.Gone(sl.Identity.SlotDir(slot), r, s)
	} else {
		sl.observeRunning(ctx, &s)
		s.Outdated = sl.outdated(spec, slot, r, s)
		sl.observeTrial(sl.State.Slot(slot), &s)
	}
	s.CanRollBack = r.Former != nil && r.Restart == nil && (s.Process.State != wire.ProcServing || s.Harms != "")
	return s
}

// lostEntries says whether etcd ended because its log lacks entries that it had confirmed to its
// leader. That happens when a disk goes back to an earlier state, from a snapshot of the machine
// or a copy (field case D3). The member cannot repair that: it ends again whenever its leader
// speaks to it.
func lostEntries(lastExit string) bool {
	return strings.Contains(lastExit, "is out of range [lastIndex(")
}

func (sl *Slots) observeStopped(ctx context.Context, s *wire.SlotStatus) {
	info, reading, err := sl.classes.Glance(ctx, s.Slot)
	if err != nil {
		s.Reading, s.Reason = reading, err.Error()
		return
	}
	s.Class, s.Reason = info.Class, info.Reason
	s.ClusterID, s.MemberID = info.ClusterID, info.MemberID
	s.LastTerm, s.LastIndex, s.DBSize = info.LastTerm, info.LastIndex, info.DBSize
}

func (sl *Slots) observeRunning(ctx context.Context, s *wire.SlotStatus) {
	s.Class = wire.ClassRunning
	s.Reason = fmt.Sprintf("held by pid %d", s.Process.PID)
	s.Process.Args = process.EtcdArgs(child.Args(s.Process.PID))
	c := sl.Clients[s.Slot]
	var wg sync.WaitGroup
	var peer, metrics, serving bool
	var cluster string
	wg.Go(func() { peer, cluster = c.PeerUp(ctx) })
	wg.Go(func() { metrics = c.MetricsUp(ctx) })
	s.Etcd, serving = c.Look(ctx)
	wg.Wait()
	s.Process.PeerUp, s.Process.MetricsUp = peer, metrics
	s.LogSyncs = sl.LogSyncs(s.Slot, time.Now())
	if serving {
		s.Process.State = wire.ProcServing
	}
	if s.Etcd != nil {
		s.Etcd.ClusterVersion = cluster
		s.MemberID, s.ClusterID, s.DBSize = s.Etcd.MemberID, s.Etcd.ClusterID, s.Etcd.DBSize
	}
}

// Statfs returns the size of the filesystem that dir is on, or its nearest parent that exists.
func Statfs(dir string) (wire.Disk, error) {
	for {
		if _, err := os.Stat(dir); err == nil || filepath.Dir(dir) == dir {
			break
		}
		dir = filepath.Dir(dir)
	}
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return wire.Disk{}, err
	}
	return wire.Disk{FreeBytes: int64(st.Bavail) * st.Bsize, TotalBytes: int64(st.Blocks) * st.Bsize}, nil
}
