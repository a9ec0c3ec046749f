package state

import (
	"slices"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/child"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/proxy"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// RestartOf names the process pid of this boot.
func RestartOf(pid int) *Restart {
	return &Restart{Boot: proxy.BootID(), PID: pid, Ticks: child.StartTicks(pid)}
}

// Names says whether the intent is about the process that has pid now.
func (i *Restart) Names(pid int) bool {
	if i.Boot != "" && i.Boot != proxy.BootID() {
		return false
	}
	return i.PID == pid && i.Ticks == child.StartTicks(pid)
}

// Held is what a slot was before it was stopped for an epoch.
type Held struct {
	// Until is the epoch whose adoption, or that of a higher one, ends it.
	Until  uint64 `json:"until"`
	Wanted bool   `json:"wanted"`
	Parked string `json:"parked,omitempty"`
	// Other is the epoch that a peer was seen to have adopted; nil: a promise.
	Other *wire.Epoch `json:"other,omitempty"`
	// Archive is the URL of the archive that said so, where no peer did: it stops nothing
	// for longer than it is set.
	Archive string `json:"archive,omitempty"`
}

// ByArchive says whether the archive's word stopped a slot. The first release noted that in
// the reason alone.
func (r Slot) ByArchive() bool {
	return r.Held != nil && r.Held.Other != nil && (r.Held.Archive != "" || wire.ArchiveStops(r.Parked))
}

// SlotsFile is STATE/slots.json.
type SlotsFile struct {
	V     int                `json:"v"`
	Slots map[wire.Slot]Slot `json:"slots"`
}

// Slot is what a slot is meant to be.
type Slot struct {
	// Wanted: the agent keeps it running. Never with Parked set.
	Wanted bool   `json:"wanted"`
	Parked string `json:"parked,omitempty"` // why
	// Assigned is the identity a driver gave the slot, or, for a seed, the one
	// its WAL got; zero: none yet.
	Assigned  wire.ID `json:"assigned"`
	ClusterID wire.ID `json:"clusterID"`
	// Recorded: a WAL of that identity was seen here.
	Recorded bool `json:"recorded,omitempty"`
	// What was last started, or is to be.
	Run
	// LateRestarts counts restart-late steps begun; Restart is the one under way.
	LateRestarts int      `json:"lateRestarts,omitempty"`
	Restart      *Restart `json:"restart,omitempty"`
	// Former is what ran before a roll, until the member has passed its Trial: a later
	// crash never falls back to it. RollFailed is why the last roll was undone.
	Former     *Run         `json:"former,omitempty"`
	RollFailed *RollFailure `json:"rollFailed,omitempty"`
	Trial      Trial        `json:"trial,omitzero"`
	// Disk is where the recorded log lies; nil: not known.
	Disk *datadir.Disk `json:"disk,omitempty"`
	// Held is why the slot was stopped for an epoch, and what it was before. Outdone
	// is an adopted epoch of another cluster than the slot's directory.
	Held    *Held       `json:"held,omitempty"`
	Outdone *wire.Epoch `json:"outdone,omitempty"`
}

// Run is one way to run a slot's etcd.
type Run struct {
	// Args are etcd's arguments; Binary is the etcd that is exec'd, within Image where
	// there is one, empty for the embedded one.
	Args   []string `json:"args,omitempty"`
	Binary string   `json:"binary,omitempty"`
	Image  Image    `json:"image,omitzero"`
}

// Image is the image of a stock etcd that a static pod runs, and the version that
// the spec gave it: nothing on the node can be asked. Zero: none.
type Image struct {
	Name    string `json:"name"`
	Version string `json:"version"`
}

// Trial is what a member has yet to show after its last roll, and what it is judged by.
type Trial struct {
	// Snapshot: it runs its old etcd once more to take one, and the roll itself is still to come.
	Snapshot bool `json:"snapshot,omitempty"`
	// Disarm: it has more room than before, and is to clear the alarm NOSPACE.
	Disarm bool `json:"disarm,omitempty"`
	// Write: it is to take one. Harm is what it answered instead.
	Write bool   `json:"write,omitempty"`
	Harm  string `json:"harm,omitempty"`
	// Quota is the one before the roll, and Alarmed says that NOSPACE was on then.
	Quota   int64 `json:"quota,omitempty"`
	Alarmed bool  `json:"alarmed,omitempty"`
}

// Open says whether the agent has something to ask of the member.
func (t Trial) Open() bool { return t.Write || t.Disarm }

// KeepsFormer says whether the member may have to go back although it serves.
func (t Trial) KeepsFormer() bool { return t.Write || t.Harm != "" || t.Snapshot }

// RollFailure is a roll that was rolled back.
type RollFailure struct {
	Asked string `json:"asked"` // asked of the spec then: another spec makes it a thing of the past
	Why   string `json:"why"`
}

// Restart names the process a restart must end before the next start, so
// that an agent that died in between finishes the same restart.
type Restart struct {
	// Boot is the kernel's boot ID: ticks count from the boot, so after another
	// one a new process may have number and ticks of the old. Empty in what
	// version 1 wrote: not known.
	Boot  string `json:"boot,omitempty"`
	PID   int    `json:"pid"`
	Ticks int64  `json:"ticks"` // child.StartTicks: a number alone is reused
}

func (r Slot) clone() Slot {
	r.Args = slices.Clone(r.Args)
	if r.Restart != nil {
		i := *r.Restart
		r.Restart = &i
	}
	if r.Former != nil {
		f := *r.Former
		f.Args = slices.Clone(f.Args)
		r.Former = &f
	}
	if r.RollFailed != nil {
		f := *r.RollFailed
		r.RollFailed = &f
	}
	if r.Disk != nil {
		d := *r.Disk
		r.Disk = &d
	}
	if r.Held != nil {
		h := *r.Held
		r.Held = &h
	}
	return r
}
