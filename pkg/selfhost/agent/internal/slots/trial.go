package slots

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/state"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// A member that serves after a roll may still refuse writes. So it is on trial until it has taken
// one, and no other member is rolled meanwhile.

// trialDeadline bounds one try. Without an answer nothing is known, and the next look tries again.
const trialDeadline = 5 * time.Second

// impossible says why a running etcd must not get the spec's settings, "" if it may.
func impossible(spec *wire.Spec, r state.Slot, st *wire.EtcdStatus) string {
	var size int64
	if st != nil {
		size = st.DBSize
	}
	if p := spec.Settings.Impossible(wire.SettingsOf(r.Args), size); p != nil {
		return p.Found("the setting "+p.Flag) + " (it takes " + p.Want + ")"
	}
	return ""
}

func noSpace(st *wire.EtcdStatus) bool {
	return st != nil && slices.ContainsFunc(st.Alarms, func(a string) bool {
		return strings.Contains(a, wire.AlarmNoSpace)
	})
}

func quota(r state.Run) int64 { return wire.SettingsOf(r.Args).Quota() }

// trialOf is the trial of a member that goes from one run to the next.
func trialOf(from, to state.Run, st *wire.EtcdStatus) state.Trial {
	return state.Trial{Write: true, Alarmed: noSpace(st), Quota: quota(from), Disarm: quota(to) > quota(from)}
}

// cramped is wire.SlotStatus.Cramped.
func cramped(r state.Slot, st *wire.EtcdStatus) bool {
	return noSpace(st) && !wire.Fits(st.DBSize, quota(r.Run)) && wire.Fits(st.DBSize, r.Trial.Quota)
}

// observeTrial tells nothing against a run that the spec no longer asks for: the next roll ends it.
func (sl *Slots) observeTrial(r state.Slot, s *wire.SlotStatus) {
	if s.Process.State != wire.ProcServing {
		return
	}
	sl.beginTry(s.Slot) // a driver is waiting
	if s.Outdated == "" {
		s.OnTrial, s.Harms, s.Cramped = r.Trial.Open(), r.Trial.Harm, cramped(r, s.Etcd)
	}
}

// beginTry goes on with an open trial. The slot is not held meanwhile, since a write may take long.
func (sl *Slots) beginTry(slot wire.Slot) {
	r := sl.State.Slot(slot)
	if !r.Trial.Open() || !r.Wanted || r.Restart != nil || !sl.trying.TryLock() {
		return
	}
	sl.work.Go(func() {
		defer sl.trying.Unlock()
		after := sl.try(slot, r)
		if after == r.Trial {
			return
		}
		sl.mu[slot].Lock()
		defer sl.mu[slot].Unlock()
		now := sl.State.Slot(slot)
		if now.Trial != r.Trial || !now.Same(r.Run) {
			return
		}
		if now.Trial = after; !after.KeepsFormer() {
			now.Former = nil
		}
		if err := sl.State.SetSlot(slot, now); err != nil {
			sl.Log.Warn("the result of a trial write was not recorded", "slot", slot, "error", err)
		}
	})
}

// try returns the trial as it stands after the member was asked.
func (sl *Slots) try(slot wire.Slot, r state.Slot) state.Trial {
	ctx, cancel := context.WithTimeout(context.Background(), trialDeadline)
	defer cancel()
	t, c := r.Trial, sl.Clients[slot]
	st, err := c.Status(ctx)
	if err != nil || st.GetLeader() == 0 {
		return t
	}
	if t.Disarm && wire.Fits(st.GetDbSize(), quota(r.Run)) && !c.ClearNoSpace(ctx) {
		return t
	}
	if t.Disarm = false; !t.Write {
		return t
	}
	w := c.TryWrite(ctx, r.Assigned)
	t.Write = !w.Answered
	// What it would have refused before the roll too is not the roll's doing.
	if w.OverLimit && len(wire.SettingsOf(r.Args).Harmful()) == 0 ||
		w.OverQuota && !t.Alarmed && wire.Fits(st.GetDbSize(), t.Quota) {
		t.Harm = w.Said
	}
	return t
}
