package pivot

import (
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/refusals"
)

// Kind names a step. The same word stands in logs, the journal, conditions,
// events, the CLI and stories.
type Kind string

// The steps of install, pivot and steady state.
const (
	TakeGrant         Kind = "TakeGrant"
	WriteSpec         Kind = "WriteSpec"
	StartSeed         Kind = "StartSeed"
	RegisterLearner   Kind = "RegisterLearner"
	StartMember       Kind = "StartMember"
	RestartLateMember Kind = "RestartLateMember"
	RestartMember     Kind = "RestartMember"
	PromoteLearner    Kind = "PromoteLearner"
	ProveHashes       Kind = "ProveHashes"
	RouteProxies      Kind = "RouteProxies"
	MoveLeader        Kind = "MoveLeader"
	HandOverCAKey     Kind = "HandOverCAKey"
	WriteTombstone    Kind = "WriteTombstone"
	FinishTombstone   Kind = "FinishTombstone"
	WithdrawTombstone Kind = "WithdrawTombstone"
	StopMember        Kind = "StopMember"
	RemoveMember      Kind = "RemoveMember"
	UpdateMember      Kind = "UpdateMember"
	RetireDirectory   Kind = "RetireDirectory"
	CheckMembership   Kind = "CheckMembership"
	EnableDowngrade   Kind = "EnableDowngrade"
	CancelDowngrade   Kind = "CancelDowngrade"
	RollMember        Kind = "RollMember"
	RollBackMember    Kind = "RollBackMember"
	Done              Kind = "Done"
)

// Step is one membership change, one process, or one idempotent setting over
// all nodes; never more.
type Step struct {
	Kind Kind
	Node string   // where; empty for steps over all nodes
	Slot SlotName // for steps on a slot
	ID   MemberID // the member it is about; MoveLeader: the target
	Why  string   // in words, with the evidence
}

// String is the step without its reason: "StopMember cp-1/seed 1f".
func (s Step) String() string {
	out := string(s.Kind)
	if s.Node != "" {
		out += " " + s.Node
		if s.Slot != "" {
			out += "/" + string(s.Slot)
		}
	}
	if s.ID != 0 {
		out += " " + s.ID.String()
	}
	return out
}

// Refusal is a named no to a step: nothing is done until the evidence changes.
type Refusal struct {
	Name  string
	Step  Kind   // the step it refuses
	Node  string // where
	Cites string // the invariant, "I2"
	Want  string // what would be needed
	Found string // what was found
	// Wait: it passes by itself (a learner catching up); otherwise somebody must act.
	Wait bool
}

// Text says the cause, what was found and what is needed.
func (r Refusal) Text() string { return refusals.Text(r.Name, r.Node, r.Found, r.Want) }

// String is Text, and says where a refusal is only a wait.
func (r Refusal) String() string {
	if r.Wait {
		return "waiting: " + r.Text()
	}
	return r.Text()
}

// Decision is one step, or at least one refusal. Done is a step.
type Decision struct {
	Step     *Step
	Refusals []Refusal
}

// String is the step with its reason, or one refusal a line.
func (d Decision) String() string {
	if d.Step != nil {
		return d.Step.String() + ": " + d.Step.Why
	}
	var rows []string
	for _, r := range d.Refusals {
		rows = append(rows, r.String())
	}
	return strings.Join(rows, "\n")
}

// facts is what a decision is about, to be told within another refusal.
func (d Decision) facts() string {
	if d.Step != nil {
		return d.String()
	}
	var rows []string
	for _, r := range d.Refusals {
		rows = append(rows, r.Found)
	}
	return strings.Join(rows, "; ")
}

// Waits says whether every refusal passes by itself.
func (d Decision) Waits() bool {
	if d.Step != nil {
		return false
	}
	for _, r := range d.Refusals {
		if !r.Wait {
			return false
		}
	}
	return true
}

func do(k Kind, why string) Decision { return Decision{Step: &Step{Kind: k, Why: why}} }

func doOn(k Kind, node string, slot SlotName, id MemberID, why string) Decision {
	return Decision{Step: &Step{Kind: k, Node: node, Slot: slot, ID: id, Why: why}}
}

func refuse(rs ...Refusal) Decision { return Decision{Refusals: rs} }
