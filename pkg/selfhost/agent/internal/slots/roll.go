package slots

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/child"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/local"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/process"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/state"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Roll restarts the slot's etcd as the stored spec asks for; done where it
// runs so already. What ran before is kept, durably before the signal, until the
// member has served again; an agent that dies in between finishes the same
// restart. It returns when the new process was started. Refusals change nothing.
// Where the old etcd has to take a snapshot first, this restart is for that, and
// the member stays outdated until the next call.
func (sl *Slots) Roll(_ context.Context, in wire.SlotRequest) (wire.Reply, error) {
	what := fmt.Sprintf("roll %s, member %s", in.Slot, in.MemberID)
	return wire.Done(), sl.Act(in.Act, "RollMember", what, func(ctx context.Context) error {
		unlock, err := sl.Lock(in.Slot)
		if err != nil {
			return err
		}
		defer unlock()
		return sl.roll(ctx, in)
	})
}

func (sl *Slots) roll(ctx context.Context, in wire.SlotRequest) error {
	r := sl.State.Slot(in.Slot)
	if err := sl.sameMember(in, r); err != nil {
		return err
	}
	_, spec, _ := sl.State.View()
	switch {
	case spec == nil:
		return sl.Identity.Refusal("NoSpec", "no spec on this node",
			"a spec, which the driver writes first", "")
	case !r.Wanted || !r.Recorded:
		return sl.Identity.Refusal("NotRunning",
			fmt.Sprintf("this node's %s is to run: %t, and has a log: %t", in.Slot, r.Wanted, r.Recorded),
			"a member that runs with its own log", "")
	}
	e, args, err := sl.Etcds.Wants(ctx, *spec, in.Slot)
	if err != nil {
		return sl.unfitEtcd(err)
	}
	next := r
	next.Run, next.RollFailed = e.Run(args), nil
	p, err := sl.Runtime.Process(process.Name(in.Slot))
	if err != nil {
		return err
	}
	st, _ := sl.Clients[in.Slot].Look(ctx)
	if p.State != wire.ProcDown && r.Run.Same(next.Run) && runsAs(p.PID, next) && !otherVersion(spec, st) {
		return nil
	}
	if why := impossible(spec, r, st); why != "" {
		return sl.Identity.Refusal("ImpossibleSettings", why, "other settings", "")
	}
	first, err := sl.before(ctx, in.Slot, r, st, e)
	if err != nil {
		return err
	}
	if next.Trial = trialOf(r.Run, next.Run, st); first != nil {
		next.Run, next.Trial = *first, state.Trial{Snapshot: true}
	}
	if err := sl.Runtime.Can(process.Name(in.Slot), sl.argv(in.Slot, next)); err != nil {
		return err
	}
	if next.Former == nil {
		next.Former = &r.Run
	}
	next.Restart = &state.Restart{} // names nobody: whatever does not run as asked for is ended
	if p.State != wire.ProcDown {
		next.Restart = state.RestartOf(p.PID)
	}
	if err := sl.State.SetSlot(in.Slot, next); err != nil {
		return err
	}
	return sl.finishRestart(in.Slot)
}

// before refuses an etcd that cannot follow the slot's, or says what has to run first.
func (sl *Slots) before(ctx context.Context, slot wire.Slot, r state.Slot, st *wire.EtcdStatus,
	e local.Etcd) (*state.Run, error) {
	if err := sl.mayFollow(ctx, slot, r, st, e); err != nil {
		return nil, err
	}
	from, err := sl.runningVersion(ctx, r, st)
	if err != nil {
		return nil, err
	}
	return sl.snapshotRun(slot, r, from, e)
}

// unfitEtcd names the etcd of the spec that cannot be run here; another error is
// one of asking.
func (sl *Slots) unfitEtcd(err error) error {
	var m *local.Missing
	if errors.As(err, &m) {
		return sl.Identity.Refusal("EtcdUnfit", m.Why,
			"the etcd of the spec, which takes the arguments of the spec", "")
	}
	return err
}

// mayFollow refuses an etcd that could not go on with what the slot's etcd, as it
// says itself or as its stopped directory does, has written.
func (sl *Slots) mayFollow(ctx context.Context, slot wire.Slot, r state.Slot, st *wire.EtcdStatus, e local.Etcd) error {
	if st == nil {
		if down, err := sl.Runtime.Down(process.Name(slot)); err == nil && down {
			return sl.mayOpen(slot, e)
		}
	}
	from, err := sl.runningVersion(ctx, r, st)
	if err != nil {
		return err
	}
	if why := local.TooFar(from, e.Version); why != "" {
		return sl.Identity.Refusal("EtcdUnfit", why, "one minor at a time", "field case U3")
	}
	if local.CompareMinor(e.Version, from) >= 0 {
		return nil
	}
	if st == nil || st.StorageVersion == "" {
		return sl.Identity.Refusal("NotDowngraded", "the version its database is written for is not known",
			fmt.Sprintf("that of etcd %s, read from the running member", e.Version), "field case U4")
	}
	return sl.notNewer(st.StorageVersion, e)
}

// mayOpen reads from the slot's stopped directory which etcd it is written for,
// and refuses one that is more than a minor away, older, or would end on its log.
func (sl *Slots) mayOpen(slot wire.Slot, e local.Etcd) error {
	v, err := local.DirVersion(sl.Identity.SlotDir(slot))
	if err != nil {
		return err
	}
	if why := local.TooFar(v, e.Version); why != "" {
		return sl.Identity.Refusal("EtcdUnfit", why, "one minor at a time", "field case U3")
	}
	if err := sl.notNewer(v, e); err != nil {
		return err
	}
	o, err := sl.obstacle(slot, v, e)
	if o != nil {
		return sl.snapshotDue(o, e)
	}
	return err
}

func (sl *Slots) notNewer(written string, e local.Etcd) error {
	if local.CompareMinor(written, e.Version) <= 0 {
		return nil
	}
	return sl.Identity.Refusal("NotDowngraded", "a database written for etcd "+written,
		fmt.Sprintf("one that etcd %s reads: etcd's own downgrade, enabled while the newer one serves, rewrites it "+
			"within seconds", e.Version), "field case U4")
}

// runningVersion is the etcd of the slot: what it says itself, else what its
// record makes it.
func (sl *Slots) runningVersion(ctx context.Context, r state.Slot, st *wire.EtcdStatus) (string, error) {
	if st != nil && st.Version != "" {
		return st.Version, nil
	}
	if r.Image.Name != "" {
		return r.Image.Version, nil
	}
	e, err := sl.Etcds.Find(ctx, wire.Spec{EtcdBinary: r.Binary})
	var m *local.Missing
	if errors.As(err, &m) {
		return "", nil // its binary is gone: nothing is known
	}
	return e.Version, err
}

// RollBack restarts the slot's etcd with what it ran before a roll after
// which it never served or refuses writes, and records why. It returns when that was
// started. A crash in between leaves the one or the other running, never none.
func (sl *Slots) RollBack(_ context.Context, in wire.SlotRequest) (wire.Reply, error) {
	what := fmt.Sprintf("roll %s back, member %s", in.Slot, in.MemberID)
	return wire.Done(), sl.Act(in.Act, "RollBackMember", what, func(ctx context.Context) error {
		unlock, err := sl.Lock(in.Slot)
		if err != nil {
			return err
		}
		defer unlock()
		return sl.rollBack(ctx, in)
	})
}

func (sl *Slots) rollBack(ctx context.Context, in wire.SlotRequest) error {
	r := sl.State.Slot(in.Slot)
	if err := sl.sameMember(in, r); err != nil {
		return err
	}
	_, spec, _ := sl.State.View()
	p, err := sl.Runtime.Process(process.Name(in.Slot))
	if err != nil {
		return err
	}
	st, serves := sl.Clients[in.Slot].Look(ctx)
	harms := r.Trial.Harm != "" || cramped(r, st)
	if r.Former == nil && cramped(r, st) { // it has passed its trial, and only the quota goes back
		roomier := r.With(wire.FlagQuota, r.Trial.Quota)
		r.Former = &roomier
	}
	nothing := func(found string) error {
		return sl.Identity.Refusal("NothingToRollBack", found,
			"an upgrade or new settings after which the member has not served, or refuses writes", "")
	}
	switch {
	case r.Former == nil || spec == nil:
		return nothing("no upgrade of this node's " + string(in.Slot) + " is under way")
	case !r.Wanted:
		return nothing("this node's " + string(in.Slot) + " is not to run")
	case serves && !harms && p.State != wire.ProcDown && r.Restart == nil && runsAs(p.PID, r):
		return nothing("the member serves")
	}
	next := r
	next.Run, next.Former, next.Restart = *r.Former, nil, nil
	next.Trial = state.Trial{Disarm: harms && !r.Trial.Alarmed}
	next.RollFailed = &state.RollFailure{Asked: asked(*spec), Why: failure(in.Reason, p)}
	if err := sl.goBack(ctx, in.Slot, r, next); err != nil {
		return errors.Join(err, sl.Runtime.Start(process.Name(in.Slot), sl.argv(in.Slot, r)))
	}
	return sl.Runtime.Start(process.Name(in.Slot), sl.argv(in.Slot, next))
}

// goBack ends the slot's process and records next, if its etcd can open the directory.
func (sl *Slots) goBack(ctx context.Context, slot wire.Slot, r, next state.Slot) error {
	if err := sl.end(slot); err != nil {
		return err
	}
	err := sl.mayGoBack(ctx, slot, r)
	switch {
	case err == nil:
		return sl.State.SetSlot(slot, next)
	case r.Trial.Harm != "" && errors.As(err, new(*wire.Refusal)):
		r.Former = nil // or a member that at least serves reads would be stopped again and again
		return errors.Join(err, sl.State.SetSlot(slot, r))
	}
	return err
}

// mayGoBack: an etcd that served while nobody looked may have written the
// directory for its own minor, which the older one does not open.
func (sl *Slots) mayGoBack(ctx context.Context, slot wire.Slot, r state.Slot) error {
	before, err := sl.runningVersion(ctx, state.Slot{Run: *r.Former}, nil)
	if err != nil || before == "" {
		return err
	}
	return sl.mayOpen(slot, local.Etcd{Binary: r.Former.Binary, Version: before, Image: r.Former.Image.Name})
}

func failure(reason string, p wire.Process) string {
	why := reason
	if why == "" {
		why = "rolled back"
	}
	if p.LastExit != "" && p.Deaths > 0 {
		why += "; its process ended: " + p.LastExit
	}
	return why
}

// asked is what a spec asks a member to run, in words; two specs that ask for
// the same have the same.
func asked(spec wire.Spec) string {
	s := spec.Settings
	extra := slices.Clone(s.Extra)
	slices.Sort(extra)
	s.Extra = nil
	return fmt.Sprintf("etcd %q binary %q image %q settings %+v %q", spec.EtcdVersion, spec.EtcdBinary,
		spec.Image, s, extra)
}

// rollFailed is why the last roll to what spec asks for was rolled back.
func rollFailed(spec *wire.Spec, r state.Slot) string {
	if spec == nil || r.RollFailed == nil || r.RollFailed.Asked != asked(*spec) {
		return ""
	}
	return r.RollFailed.Why
}

// served forgets what ran before a roll once the member serves as it was asked
// to: from then on no crash ever falls back to it. Caller holds the slot.
func (sl *Slots) served(ctx context.Context, slot wire.Slot) error {
	r := sl.State.Slot(slot)
	if r.Former == nil || r.Restart != nil || !r.Wanted || r.Trial.KeepsFormer() {
		return nil
	}
	p, err := sl.Runtime.Process(process.Name(slot))
	if err != nil || p.State == wire.ProcDown || !runsAs(p.PID, r) {
		return err
	}
	st, err := sl.Clients[slot].Status(ctx)
	if err != nil || wire.ID(st.GetHeader().GetMemberId()) != r.Assigned {
		return nil // not yet
	}
	r.Former = nil
	if err := sl.State.SetSlot(slot, r); err != nil {
		return err
	}
	sl.Log.Info("the member serves after its upgrade", "slot", slot, "version", st.GetVersion())
	return nil
}

// runsAs says whether the process has the record's etcd and arguments, from its
// own command line. The image is the recorded one: a pod starts only as permitted.
func runsAs(pid int, r state.Slot) bool {
	argv := child.Args(pid)
	binary := ""
	if i := slices.Index(argv, "--"); i >= 0 {
		if j := slices.Index(argv[:i], "--etcd-binary"); j >= 0 && j+1 < i {
			binary = argv[j+1]
		}
	} else if len(argv) > 0 {
		binary = argv[0]
	}
	return len(argv) > 0 && r.Run.Same(state.Run{Binary: binary, Image: r.Image, Args: process.EtcdArgs(argv)})
}
