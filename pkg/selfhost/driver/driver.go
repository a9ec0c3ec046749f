// Package driver makes the changes: it observes every agent, asks the planner for the one next step, does
// it, and observes again. It keeps no progress. If a driver dies anywhere, another one observes the nodes and
// completes the change (I8). It needs only the agents: no API, no DNS and no etcd of its own.
package driver

import (
	"crypto/tls"
	"log/slog"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// Config of a driver.
type Config struct {
	// Nodes whose agents are asked first; nodes that specs and member lists name join.
	Nodes []wire.NodeRef
	Ports wire.Ports
	// TLS is the driver's client identity (pki role driver).
	TLS *tls.Config
	// Key is the holder's key: the same key takes its own grant over at once.
	Key string
	// Name is who this is, for people: "pivot on cp-1, pid 4711".
	Name   string
	Logger *slog.Logger
	// Events, when set, receives what happens, in order, from Run's goroutine.
	Events func(Event)
	// AfterStep, when set, is called after each step that worked; an error ends
	// Run with it (the seam at which tests kill a driver).
	AfterStep func(pivot.Step) error
	// Timeout bounds how long Run waits for a refusal that passes by itself
	// without anything changing; default DefaultTimeout.
	Timeout time.Duration
	// FreshFull is how old the last full snapshot may be before a risky step, where the
	// cluster has an archive; default DefaultFreshFull.
	FreshFull time.Duration
	// LostMembers are voters whose missing data a person has declared gone for good. This is not stored: it
	// must not hold for a later member on the same node.
	LostMembers []wire.ID
}

// Knobs of the loop.
const (
	DefaultTimeout = 5 * time.Minute
	ObserveTimeout = 2 * time.Second // one deadline per agent (OCPBUGS-60941)
	GrantTTL       = 10 * time.Second
	RenewEvery     = 3 * time.Second
	RoundValid     = 7 * time.Second
)

// EventKind of an Event.
type EventKind string

// What a driver tells.
const (
	EventStep    EventKind = "step"     // about to do Step
	EventDone    EventKind = "done"     // Step worked, Took says how long
	EventFailed  EventKind = "failed"   // Step failed or was refused; it looks again
	EventWait    EventKind = "wait"     // Refusals that pass by themselves
	EventSync    EventKind = "progress" // learners catching up: see View
	EventGranted EventKind = "granted"
)

// Event is one thing that happened.
type Event struct {
	Kind     EventKind
	Time     time.Time
	Step     pivot.Step
	Refusals []pivot.Refusal
	Err      error
	Took     time.Duration
	View     *View // the look it was decided on; nil where there was none
}

// NodeView is one node in one look.
type NodeView struct {
	Ref wire.NodeRef
	// Obs is nil where the agent did not answer; Err says why, in words.
	Obs *wire.Observation
	Err error
	// Confirmed is filled by Examine.
	Confirmed wire.ConfirmReply

	also []string // further addresses at which its name was asked for, silent
}

// View is one look at everything.
type View struct {
	At    time.Time
	Nodes []NodeView // the spec's order, then others by name
	// Spec is the highest spec any agent answered with; nil none.
	Spec *wire.Spec
	// Epoch is the highest any agent answered with.
	Epoch wire.Epoch
	// Members is the list of the leader, or nil.
	Members []wire.Member
	Leader  wire.ID
	// Served is a list that some member serves while no leader answers: for
	// people, no decision rests on it.
	Served []wire.Member
	// State is what the planner is asked with (for the stored spec, or the wanted one in Run).
	State pivot.State
	// Majority says whether the data of a majority is there. Examine fills it if it sees no quorum.
	Majority pivot.Tri
	// Broken is filled by Examine.
	Broken []BrokenLink

	wanted *wire.Spec
	// targets are what every proxy should have; a look is judged by them, and they are written.
	targets []wire.ProxyTarget
}

// Result of a run.
type Result struct {
	Steps   int
	Seconds float64
	View    *View
	// First time three voters (or as many as wanted) stood, all served, in seconds from the
	// start; 0 not seen.
	SecondsToVoters  float64
	SecondsToServing float64
	// Missing are the learners to forget that were not in the list at the start.
	Missing []wire.ID
}

// RefusedError ends a run that the planner refused; exit code 3.
type RefusedError struct{ Refusals []pivot.Refusal }

func (e *RefusedError) Error() string {
	var rows []string
	for _, r := range e.Refusals {
		rows = append(rows, text.Plain(r.Text()))
	}
	return strings.Join(rows, "\n")
}
