// Package slots starts, stops, restarts and retires the seed and the member of a node, and keeps
// what each is meant to be. It changes one slot at a time, on disk first, so that an agent that
// dies in between finishes the same change.
package slots

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/local"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/process"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/state"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/journal"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Config is what Slots need of their node.
type Config struct {
	Identity wire.Identity
	Exe      string // the bootstrap binary, which runs every etcd
	Log      *slog.Logger
	Now      func() time.Time
	Journal  *journal.Journal
	State    *state.Store
	Runtime  process.Runtime
	Clients  local.Clients
	Etcds    *local.Table
	// LogSyncs says how long etcd's log took to reach the disk in the minute before.
	LogSyncs func(wire.Slot, time.Time) *wire.LogSyncs
	// Act does a driver's work under its grant, Holder names that driver.
	Act    func(in wire.Act, step, what string, work func(context.Context) error) error
	Holder func(wire.Act) string
	// ToAttic moves a stopped directory away.
	ToAttic func(lock *datadir.Lock, slot wire.Slot, info datadir.Info, reason string) (string, error)
	// Proxy is the state of the node's proxy.
	Proxy func(context.Context) (*wire.ProxyStatus, error)
}

// Slots are the places of a node's seed and of its member.
type Slots struct {
	Config
	mu       map[wire.Slot]*sync.Mutex // one change of a slot at a time
	standIns map[wire.Slot]*standIn
	classes  *local.Classes
	// diskOf is the process under which a slot's filesystem was last recorded.
	diskOf map[wire.Slot]int
	// trying is held during a trial write.
	trying sync.Mutex
	// work goes on after its call was answered.
	work sync.WaitGroup
}

// New makes the slots of a node and starts nothing.
func New(c Config) *Slots {
	sl := &Slots{Config: c, mu: map[wire.Slot]*sync.Mutex{}, classes: local.NewClasses(c.Identity, c.Exe),
		diskOf: map[wire.Slot]int{}, standIns: map[wire.Slot]*standIn{}}
	for _, slot := range state.Slots {
		sl.mu[slot], sl.standIns[slot] = &sync.Mutex{}, &standIn{now: c.Now}
	}
	return sl
}

// Close waits until everything has ended that goes on after its call was answered.
func (sl *Slots) Close() {
	sl.work.Wait()
	for _, s := range sl.standIns {
		s.giveWay()
	}
}

// Lock keeps everybody else from changing a slot until unlock.
func (sl *Slots) Lock(slot wire.Slot) (unlock func(), err error) {
	mu := sl.mu[slot]
	if mu == nil {
		return nil, wire.BadRequest{Err: fmt.Errorf("slot %q: there are %s and %s", slot, wire.SlotMember,
			wire.SlotSeed)}
	}
	mu.Lock()
	return mu.Unlock, nil
}

func (sl *Slots) argv(slot wire.Slot, r state.Slot) []string {
	return process.Command(sl.Identity, sl.Exe, process.Name(slot), r.Run)
}

// sameMember refuses a request that names another member than the slot has.
func (sl *Slots) sameMember(in wire.SlotRequest, r state.Slot) error {
	if in.MemberID != 0 && in.MemberID == r.Assigned {
		return nil
	}
	return sl.Identity.Refusal("WrongIdentity", fmt.Sprintf("this node's %s is member %s", in.Slot, r.Assigned),
		"member "+in.MemberID.String(), "")
}

// onSlot does a driver's work on a slot that has the member of the request. work gets the slot's
// record and holds the slot.
func (sl *Slots) onSlot(in wire.SlotRequest, step, verb string, work func(r state.Slot) error) (wire.Reply, error) {
	what := fmt.Sprintf("%s %s, member %s", verb, in.Slot, in.MemberID)
	return wire.Done(), sl.Act(in.Act, step, what, func(context.Context) error {
		unlock, err := sl.Lock(in.Slot)
		if err != nil {
			return err
		}
		defer unlock()
		r := sl.State.Slot(in.Slot)
		if err := sl.sameMember(in, r); err != nil {
			return err
		}
		return work(r)
	})
}

// Stop marks the slot as stopped on purpose, then signals its process: SIGTERM now, SIGKILL after
// the grace. It returns after the signal. The driver knows whether the other members hold quorum.
func (sl *Slots) Stop(_ context.Context, in wire.SlotRequest) (wire.Reply, error) {
	return sl.onSlot(in, "StopMember", "stop", func(r state.Slot) error {
		if r.Parked == "" || r.Held != nil {
			r.Held = nil
			r.Parked = fmt.Sprintf("stopped %s by %s: %s", wire.Now(sl.Now()), sl.Holder(in.Act), in.Reason)
			r.Wanted, r.Restart = false, nil
			if err := sl.State.SetSlot(in.Slot, r); err != nil {
				return err
			}
		}
		if _, removed := sl.State.FinalTomb(r.ClusterID, r.Assigned); removed {
			// no client is answered there any more; etcd would wait 7 s for each
			return sl.Runtime.Fence(process.Name(in.Slot))
		}
		return sl.Runtime.Stop(process.Name(in.Slot))
	})
}

// Restart restarts a member that is late, as it is. The restart is counted and recorded before the
// signal, so that an agent that dies in between finishes this one restart. It returns when the new
// process has started.
func (sl *Slots) Restart(_ context.Context, in wire.SlotRequest) (wire.Reply, error) {
	return sl.onSlot(in, "RestartLateMember", "restart", func(r state.Slot) error {
		p, err := sl.Runtime.Process(process.Name(in.Slot))
		if err != nil {
			return err
		}
		if !r.Wanted || p.State == wire.ProcDown {
			return sl.Identity.Refusal("NotRunning",
				fmt.Sprintf("this node's %s is to run: %t, and its process is %s", in.Slot, r.Wanted, p.State),
				"a running member", "")
		}
		if err := sl.Runtime.Can(process.Name(in.Slot), sl.argv(in.Slot, r)); err != nil {
			return err
		}
		r.LateRestarts++
		r.Restart = state.RestartOf(p.PID)
		if err := sl.State.SetSlot(in.Slot, r); err != nil {
			return err
		}
		return sl.finishRestart(in.Slot)
	})
}

// finishRestart ends the process that the record names, and any process that does not run as
// recorded, and starts the slot again. Any other process is the restarted one. The caller holds
// the slot.
func (sl *Slots) finishRestart(slot wire.Slot) error {
	r := sl.State.Slot(slot)
	p, err := sl.Runtime.Process(process.Name(slot))
	if err != nil {
		return err
	}
	// Down may be between two starts with what was recorded before.
	if p.State == wire.ProcDown || r.Restart.Names(p.PID) || !runsAs(p.PID, r) {
		if err := sl.end(slot); err != nil { // wanted all the same: the intent is kept, and asked for again
			return errors.Join(err, sl.Runtime.Start(process.Name(slot), sl.argv(slot, r)))
		}
	}
	r.Restart = nil
	return errors.Join(sl.Runtime.Start(process.Name(slot), sl.argv(slot, r)), sl.State.SetSlot(slot, r))
}

// end stops the slot's process and waits until it has ended. An error of the signal counts only if
// the process does not end.
func (sl *Slots) end(slot wire.Slot) error {
	stopping := sl.Runtime.Stop(process.Name(slot))
	if err := sl.awaitDown(slot); err != nil {
		return errors.Join(stopping, err)
	}
	return nil
}

func (sl *Slots) awaitDown(slot wire.Slot) error {
	for end := time.Now().Add(process.EndWait); ; time.Sleep(5 * time.Millisecond) {
		down, err := sl.Runtime.Down(process.Name(slot))
		if err == nil && down {
			return nil
		}
		if time.Now().After(end) {
			return errors.Join(err, fmt.Errorf("%s has not ended within %s", slot, process.EndWait))
		}
	}
}

// Resume starts what is to run and finishes what was begun. It takes over processes that run
// already.
func (sl *Slots) Resume() {
	if err := sl.Runtime.Start(process.NameProxy,
		process.Command(sl.Identity, sl.Exe, process.NameProxy, state.Run{})); err != nil {
		sl.Log.Error("proxy not started", "error", err)
	}
	for _, slot := range state.Slots {
		r := sl.State.Slot(slot)
		_, err := sl.Runtime.Process(process.Name(slot))
		switch {
		case err != nil:
		case sl.State.Promise() != nil: // stopped, or to be stopped when it is asked again
		case r.Restart != nil:
			sl.work.Go(func() {
				sl.mu[slot].Lock()
				defer sl.mu[slot].Unlock()
				if err := sl.finishRestart(slot); err != nil {
					sl.Log.Error("the agent could not finish a restart that was begun earlier", "slot",
						slot, "error", err)
				}
			})
		case r.Parked != "":
			err = sl.Runtime.Stop(process.Name(slot)) // parked, and the agent may have died before its signal
		case r.Wanted:
			err = sl.Runtime.Start(process.Name(slot), sl.argv(slot, r))
		}
		if err != nil {
			sl.Log.Error("the agent could not take over this process", "slot", slot, "error", err)
		}
	}
}
