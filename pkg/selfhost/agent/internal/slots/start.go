package slots

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/local"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/process"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/state"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/member"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Start starts the slot's etcd as the member that the driver names, and returns when the process
// has started. If that member runs already, it changes nothing.
func (sl *Slots) Start(_ context.Context, in wire.StartRequest) (wire.Reply, error) {
	what := fmt.Sprintf("start %s as member %s", in.Slot, in.MemberID)
	return wire.Done(), sl.Act(in.Act, "StartMember", what, func(ctx context.Context) error {
		unlock, err := sl.Lock(in.Slot)
		if err != nil {
			return err
		}
		defer unlock()
		sl.standIns[in.Slot].giveWay()
		return sl.start(ctx, in)
	})
}

func (sl *Slots) start(ctx context.Context, in wire.StartRequest) error {
	if in.MemberID == 0 {
		return wire.BadRequest{Err: errors.New("a start names the member")}
	}
	if err := errors.Join(sl.promised(), sl.outnumbered(in.Slot)); err != nil {
		return err
	}
	epoch, spec, _ := sl.State.View()
	if epoch.ClusterID.Differs(in.ClusterID) {
		return sl.Identity.Refusal("OtherCluster", "a start in cluster "+in.ClusterID.String(),
			"cluster "+epoch.ClusterID.String()+" of the epoch", "I1")
	}
	if t, dead := sl.State.FinalTomb(in.ClusterID, in.MemberID); dead {
		return sl.Identity.Refusal("Tombstoned",
			fmt.Sprintf("member %s was removed %s: %s", t.MemberID, wire.Now(t.Time), t.Why),
			"a member that was not removed", "")
	}
	r := sl.State.Slot(in.Slot)
	p, err := sl.Runtime.Process(process.Name(in.Slot))
	if err != nil {
		return err
	}
	if p.State != wire.ProcDown {
		return sl.startRunning(in, r, p)
	}
	if r.Assigned != in.MemberID { // of what another member was, nothing stays
		r.LateRestarts, r.Former, r.RollFailed, r.Disk = 0, nil, nil, nil
	}
	if err := sl.checkDirectory(ctx, in, &r); err != nil {
		return err
	}
	if spec == nil {
		return sl.Identity.Refusal("NoSpec", "no spec on this node",
			"a spec, which the driver writes first", "")
	}
	if err := sl.render(ctx, *spec, epoch, in, &r); err != nil {
		return err
	}
	r.Wanted, r.Parked, r.Restart, r.Held, r.Outdone = true, "", nil, nil, nil
	r.Assigned, r.ClusterID = in.MemberID, in.ClusterID
	if err := sl.State.SetSlot(in.Slot, r); err != nil {
		return err
	}
	return sl.Runtime.Start(process.Name(in.Slot), sl.argv(in.Slot, r))
}

// startRunning answers a start of a slot that has a process already.
func (sl *Slots) startRunning(in wire.StartRequest, r state.Slot, p wire.Process) error {
	found := fmt.Sprintf("pid %d runs as member %s", p.PID, r.Assigned)
	if r.Parked != "" {
		return sl.Identity.Refusal("StillStopping", found+" and is stopped on purpose: "+r.Parked,
			"the end of this process", "")
	}
	if r.Assigned != in.MemberID {
		return sl.Identity.Refusal("WrongIdentity", found, "member "+in.MemberID.String(), "field case L6")
	}
	if r.Wanted {
		return nil
	}
	r.Wanted = true
	if err := sl.State.SetSlot(in.Slot, r); err != nil {
		return err
	}
	return sl.Runtime.Start(process.Name(in.Slot), sl.argv(in.Slot, r))
}

// checkDirectory refuses a start on a directory that is damaged, in use, or of another member.
func (sl *Slots) checkDirectory(ctx context.Context, in wire.StartRequest, r *state.Slot) error {
	info, err := sl.classes.Get(ctx, in.Slot)
	if err != nil {
		return err
	}
	found := info.Dir + ": " + info.Identity()
	switch info.Class {
	case wire.ClassWhole:
		if info.MemberID != in.MemberID || info.ClusterID.Differs(in.ClusterID) {
			return sl.Identity.Refusal("WrongIdentity", found,
				fmt.Sprintf("member %s of cluster %s", in.MemberID, in.ClusterID), "field case L3")
		}
		r.Recorded = true
		return nil
	case wire.ClassAbsent, wire.ClassEmpty:
		if r.Recorded && r.Assigned == in.MemberID {
			return sl.Identity.Refusal("EmptyButRecorded",
				fmt.Sprintf("data dir %s but node was member %s of cluster %s", info.Class, r.Assigned, r.ClusterID),
				"its filesystem mounted; if the data is truly gone, the member removed and the node added anew",
				"field case L4")
		}
		if in.InitialCluster == "" {
			return sl.Identity.Refusal("NothingToStart", found,
				"a data directory, or an initial cluster to join", "")
		}
		r.Recorded, r.Disk, r.Former = false, nil, nil // whatever ran before had another directory
		return sl.enoughDisk(in.NeedsBytes)
	case wire.ClassRunning:
		return sl.Identity.Refusal("Locked", info.Reason, "no process on the directory", "field case L6")
	case wire.ClassPart:
		return sl.Identity.Refusal("PartDirectory", found,
			"a complete data directory, or none; the driver moves this one to the attic first", "")
	case wire.ClassForeign:
		return sl.Identity.Refusal("ForeignFiles", found, "an etcd data directory, or none", "")
	}
	return fmt.Errorf("%s: class %q", info.Dir, info.Class)
}

// render fills in what the spec asks the slot to run. A complete data directory always starts
// (I9): if the spec's etcd cannot run on it, the etcd that ran on it last does.
func (sl *Slots) render(ctx context.Context, spec wire.Spec, epoch wire.Epoch, in wire.StartRequest,
	r *state.Slot) error {
	if in.Settings != nil {
		spec.Settings = *in.Settings
	}
	e, args, err := sl.Etcds.Wants(ctx, spec, in.Slot)
	if err != nil {
		err = sl.unfitEtcd(err)
	} else if r.Recorded { // a whole directory: a spec may have changed since it was written
		err = sl.mayOpen(in.Slot, e)
	}
	var unfit *wire.Refusal
	if errors.As(err, &unfit) && sl.ranBefore(ctx, in, *r) {
		sl.Log.Warn("the agent starts the etcd that ran on this directory last, not the one of the spec", "slot",
			in.Slot, "etcd", binaryName(r.Binary), "refusal", unfit.Name, "found", unfit.Found)
		return nil
	}
	if err != nil {
		return err
	}
	if in.InitialCluster != "" {
		args, err = member.Args(sl.Identity, spec, in.Slot,
			member.StartInfo{Epoch: epoch.Number, State: member.StateExisting, InitialCluster: in.InitialCluster,
				EtcdVersion: e.Version})
		if err != nil {
			return sl.Identity.Refusal("BadInitialCluster", err.Error(), "every member once, by name and URL",
				"field case M13")
		}
	}
	r.Run, r.Trial = e.Run(args), state.Trial{}
	return nil
}

// ranBefore says whether the record tells how this member's directory was run last, with an etcd
// that is still on the node and opens it. The observation then shows the difference to the spec in
// Outdated, and the reason in RollUnfit.
func (sl *Slots) ranBefore(ctx context.Context, in wire.StartRequest, r state.Slot) bool {
	if !r.Recorded || r.Assigned != in.MemberID || r.ClusterID.Differs(in.ClusterID) || len(r.Args) == 0 {
		return false
	}
	v, err := sl.runningVersion(ctx, r, nil)
	return err == nil && v != "" && sl.mayOpen(in.Slot,
		local.Etcd{Binary: r.Binary, Version: v, Image: r.Image.Name}) == nil
}
