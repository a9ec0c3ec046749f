package report

import (
	"slices"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot/advice"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Status is the output of `status -o json`. Fields are never renamed or removed; V grows if the
// meaning of one changes. IDs are hexadecimal, as etcd prints them, and "" if unknown. Sizes are
// in bytes.
type Status struct {
	V     int        `json:"v"`
	Time  time.Time  `json:"time"`
	Epoch wire.Epoch `json:"epoch"`
	// Target of the desired spec: "seed", "members", or "" where no agent has a spec.
	Target wire.Target `json:"target"`
	// Wanted nodes of the desired spec.
	Wanted []string `json:"wanted"`
	Quorum Quorum   `json:"quorum"`
	// Leader is the leader's member ID.
	Leader wire.ID `json:"leader"`
	// Members is the leader's list. If no leader answers, it is the list of the member that
	// ListFrom names, and decides nothing.
	Members    []Member    `json:"members"`
	ListFrom   string      `json:"listFrom,omitempty"`
	Nodes      []Node      `json:"nodes"`
	Conditions []Condition `json:"conditions"`
	// Certificate is the one that expires first on any node that answers.
	Certificate *Certificate `json:"certificate,omitempty"`
	Next        Next         `json:"next"`
	Health      Health       `json:"health"`
	// Advice is what a person does now, the worst first.
	Advice []advice.Advice `json:"advice"`
}

type Member struct {
	ID       wire.ID   `json:"id"`
	Node     string    `json:"node"`   // "" where its peer URL belongs to no known node
	Slot     wire.Slot `json:"slot"`   // member or seed
	Role     string    `json:"role"`   // voter or learner
	Leader   bool      `json:"leader"` // it leads
	Health   string    `json:"health"` // serves, cut-off, up, down, silent, unstarted
	Term     uint64    `json:"term"`
	Index    uint64    `json:"index"`   // committed
	Applied  uint64    `json:"applied"` // to its database
	Lag      uint64    `json:"lag"`     // entries behind the leader
	LagKnown bool      `json:"lagKnown"`
	DBSize   int64     `json:"dbSize"`
	DBInUse  int64     `json:"dbInUse"`
	Revision int64     `json:"revision"`
	Version  string    `json:"version"`
	Alarms   []string  `json:"alarms,omitempty"`
	URL      string    `json:"url"`
	// LogSyncs is how long recent writes of the log to the disk took, null if not known.
	LogSyncs *wire.LogSyncs `json:"logSyncs"`

	slow string
}

type Node struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Agent   string `json:"agent"` // answers or silent
	Why     string `json:"why,omitempty"`
	Version string `json:"version,omitempty"`
	// Seed and Member describe the two slots in words, such as "running", "whole, parked" or
	// "absent".
	Seed        string       `json:"seed,omitempty"`
	Member      string       `json:"member,omitempty"`
	Proxy       string       `json:"proxy,omitempty"`  // what it does, in words
	Driver      string       `json:"driver,omitempty"` // who holds a live grant here
	Certificate *Certificate `json:"certificate,omitempty"`
	FreeBytes   int64        `json:"freeBytes,omitempty"`
	Problems    []string     `json:"problems,omitempty"`
	// Watch is set if the policy for a lost quorum is Automatic: what the agent waits for.
	// Apiserver says what became of the apiserver after a recovery.
	Watch     *wire.Watch     `json:"watch,omitempty"`
	Apiserver *wire.Apiserver `json:"apiserver,omitempty"`
	// Backup is what the node does for the archive.
	Backup *wire.BackupStatus `json:"backup,omitempty"`
	// Tasks are the agent's regular tasks, each with the result of its last run.
	Tasks []wire.LoopResult `json:"tasks,omitempty"`
}

type Certificate struct {
	Node     string    `json:"node"`
	Name     string    `json:"name"`
	NotAfter time.Time `json:"notAfter"`
}

type Condition struct {
	Type   string `json:"type"`
	Status string `json:"status"` // True, False, Unknown
	Text   string `json:"text"`
}

// Next is what a driver would do now for the stored spec.
type Next struct {
	Step     string   `json:"step,omitempty"` // "Done" when there is nothing
	Why      string   `json:"why,omitempty"`
	Refusals []string `json:"refusals,omitempty"`
	Waits    bool     `json:"waits,omitempty"` // they pass by themselves
}

func NewStatus(v *driver.View, d pivot.Decision) *Status {
	r := &Status{V: wire.V, Time: v.At.UTC(), Epoch: v.Epoch, Leader: v.Leader, Wanted: []string{},
		Members: []Member{}, Nodes: []Node{}}
	if v.Spec != nil {
		r.Target = v.Spec.Target
		for _, n := range v.Spec.Nodes {
			r.Wanted = append(r.Wanted, n.Name)
		}
	}
	for _, n := range v.Nodes {
		r.Nodes = append(r.Nodes, NewNode(n))
	}
	r.fillMembers(v)
	r.Quorum = newQuorum(v, r.Members)
	for _, n := range r.Nodes {
		if c := n.Certificate; c != nil && (r.Certificate == nil || c.NotAfter.Before(r.Certificate.NotAfter)) {
			r.Certificate = c
		}
	}
	r.Conditions = newConditions(r, v)
	r.Next = newNext(d)
	if r.Advice = advice.For(v.State, symptoms(v, r.Quorum.held())); r.Advice[0].Need == advice.Nothing {
		r.Advice = slices.Insert(r.Advice, 1, r.warnings()...)
	}
	r.Advice = append(r.Advice, caKeyAdvice(v)...)
	r.Health, r.Next.Waits = r.health(), r.Next.Waits && r.Advice[0].Need == advice.Wait
	if who := stoppedByArchive(v); len(who) > 0 && len(v.Members) == 0 {
		r.Next = Next{Refusals: []string{strings.Join(who, ", ") + " stopped, because the archive says that the " +
			"cluster went on elsewhere; NodeHealthy above says what to do"}}
	}
	return r
}

// stoppedByArchive are nodes that do not start because the archive says that the cluster went on
// elsewhere. No driver changes that.
func stoppedByArchive(v *driver.View) (out []string) {
	for _, n := range v.Nodes {
		if n.Obs != nil && slices.ContainsFunc(n.Obs.Problems, wire.ArchiveStops) {
			out = append(out, n.Ref.Name)
		}
	}
	return out
}

// fillMembers takes the leader's list, or else the list of any member.
func (r *Status) fillMembers(v *driver.View) {
	if v.State.ListKnown {
		for _, m := range v.State.Members {
			r.Members = append(r.Members, newMemberStatus(v, m))
		}
		return
	}
	for _, n := range v.Nodes {
		if n.Obs == nil {
			continue
		}
		for _, sl := range n.Obs.Slots {
			if sl.Etcd == nil || len(sl.Etcd.Members) == 0 {
				continue
			}
			r.ListFrom = n.Ref.Name + "/" + string(sl.Slot)
			for _, m := range sl.Etcd.Members {
				r.Members = append(r.Members, newMemberStatus(v, servedMember(v, m)))
			}
			return
		}
	}
}

// servedMember is an entry of a list that does not come from the leader.
func servedMember(v *driver.View, m wire.Member) pivot.Member {
	out := pivot.Member{ID: pivot.MemberID(m.ID), Node: m.Name, Role: pivot.Voter, Slot: pivot.MemberSlot}
	if m.Learner {
		out.Role = pivot.Learner
	}
	if len(m.PeerURLs) > 0 {
		out.URL = m.PeerURLs[0]
	}
	if n, sl := v.SlotOfMember(m.ID); n != nil {
		out.Node, out.Slot = n.Ref.Name, pivot.SlotName(sl.Slot)
	}
	return out
}

func newMemberStatus(v *driver.View, m pivot.Member) Member {
	out := Member{ID: wire.ID(m.ID), Node: m.Node, Slot: slotOf(m), Role: m.Role.String(), Leader: m.ID != 0 &&
		wire.ID(m.ID) == v.Leader,
		Lag: m.Lag, LagKnown: m.AtIndex != pivot.Unknown, URL: m.URL, Health: "silent"}
	n := v.Node(m.Node)
	if n == nil || n.Obs == nil {
		return out
	}
	sl := n.Obs.SlotOf(out.Slot)
	if sl == nil {
		return out
	}
	switch {
	case n.Confirmed.Of(out.Slot) == wire.TriNo:
		out.Health = "cut-off"
	case m.Serves == pivot.Yes || n.Confirmed.Of(out.Slot) == wire.TriYes:
		out.Health = "serves"
	case sl.Process.State == wire.ProcUp || sl.Process.State == wire.ProcServing:
		out.Health = "up" // and without a leader, or its client port still shut
	case m.Started == pivot.No:
		out.Health = "unstarted"
	case sl.Process.State == wire.ProcDown:
		out.Health = "down"
	default:
		out.Health = "unknown"
	}
	out.DBSize, out.LogSyncs, out.slow = sl.DBSize, sl.LogSyncs, sl.SlowDisk()
	if e := sl.Etcd; e != nil {
		out.Term, out.Index, out.Applied, out.Revision = e.Term, e.Index, e.Applied, e.Revision
		out.Version, out.DBInUse, out.Alarms = e.Version, e.DBInUse, e.Alarms
		if e.DBSize != 0 {
			out.DBSize = e.DBSize
		}
	}
	return out
}

func newNext(d pivot.Decision) Next {
	if d.Step != nil {
		return Next{Step: d.Step.String(), Why: d.Step.Why}
	}
	out := Next{Waits: d.Waits()}
	for _, r := range d.Refusals {
		out.Refusals = append(out.Refusals, r.String())
	}
	return out
}
