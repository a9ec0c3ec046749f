package pivot

import (
	"fmt"
	"slices"
	"sort"
)

// MemberID is etcd's member ID; zero means unknown or none.
type MemberID uint64

func (m MemberID) String() string { return fmt.Sprintf("%x", uint64(m)) }

// Tri is a fact that may be unknown. The zero value is Unknown.
type Tri uint8

// The values of a fact.
const (
	Unknown Tri = iota
	No
	Yes
)

func (t Tri) String() string { return [...]string{"unknown", "no", "yes"}[t] }

// Answer says whether a node's agent answered this look.
type Answer uint8

// Unasked is zero; Silent is not death (I4).
const (
	Unasked Answer = iota
	Answers
	Silent
)

func (a Answer) String() string { return [...]string{"unasked", "answers", "silent"}[a] }

// Class of a data directory, as one look sees it.
// Older is a whole directory of this cluster's past: an older epoch, or a
// member that the list no longer names.
type Class uint8

// Classes; a process that holds the lock makes it Running.
const (
	ClassUnknown Class = iota
	Absent
	Empty
	Whole
	Part
	Foreign
	Older
	Running
)

func (c Class) String() string {
	return [...]string{"unknown", "absent", "empty", "whole", "part", "foreign", "older", "running"}[c]
}

// words complete "its directory is …".
func (c Class) words() string {
	return [...]string{"unknown", "missing", "empty", "whole", "damaged", "foreign", "of an older epoch", "in use"}[c]
}

// Proc is the state of a slot's process. Up holds the lock and does not serve clients yet.
type Proc uint8

// States of a process.
const (
	ProcUnknown Proc = iota
	Down
	Up
	Serving
)

func (p Proc) String() string { return [...]string{"unknown", "down", "up", "serving"}[p] }

// Role in raft's configuration.
type Role uint8

// Roles; RoleNone never appears in State.Members.
const (
	RoleNone Role = iota
	Learner
	Voter
)

func (r Role) String() string { return [...]string{"none", "learner", "voter"}[r] }

// SlotName is one of a node's two places for an etcd.
type SlotName string

// The slots of a node.
const (
	MemberSlot SlotName = "member"
	SeedSlot   SlotName = "seed"
)

// Target is what the spec asks for.
type Target uint8

// A zero target is unknown: no spec was found.
const (
	TargetUnknown Target = iota
	TargetSeed
	TargetMembers
)

// words complete "the spec wants …".
func (t Target) words() string { return [...]string{"nothing", "one seed", "managed members"}[t] }

func (t Target) String() string { return [...]string{"unknown", "seed", "members"}[t] }

// Want is the desired spec as far as the planner needs it.
type Want struct {
	Target Target
	// Nodes in the spec's order. For TargetSeed the first is where the seed is, or
	// is to be; proxies of all of them go to it.
	Nodes []string
	// Forget names unstarted learners that a person declared never to come (by ID).
	Forget []MemberID
	// Leave names nodes whose members are to go: the spec named them once, and a
	// person took them out. A node that is in neither list is nobody's to judge.
	Leave []string
	// Lost names nodes of which it is known, or was declared, that what their member
	// had will not come back. What their agent shows counts for more.
	Lost []LostNode
	// LostMembers are voters whose directory a person declared gone for good. It counts only while that
	// directory is missing or empty.
	LostMembers []MemberID
	// Version of etcd that the members are to run ("3.7.3"); empty: whichever they run.
	Version string
}

// LostNode is a node that counts as lost, with the reason in words.
type LostNode struct{ Name, Why string }

// Has says whether the spec names the node.
func (w Want) Has(node string) bool {
	for _, n := range w.Nodes {
		if n == node {
			return true
		}
	}
	return false
}

// Leaves says whether the node's members are to go.
func (w Want) Leaves(node string) bool {
	return !w.Has(node) && slices.Contains(w.Leave, node)
}

// lost is why the node counts as lost; empty where it does not.
func (w Want) lost(node string) string {
	for _, l := range w.Lost {
		if l.Name == node {
			return orWord(l.Why, "it was declared lost")
		}
	}
	return ""
}

// Slot is one slot of a node that answers; of a silent node it is the zero value, unknown.
type Slot struct {
	Class  Class
	Reason string // why part or foreign, for people
	// ID of the directory or process; 0 unknown or none.
	ID MemberID
	// Assigned is the identity that the agent's own records give this slot; 0 none.
	Assigned MemberID
	Proc     Proc
	// Reading: the directory is being read; its class is known soon.
	Reading bool
	// PeerUp: /version answers on its peer port.
	PeerUp Tri
	// Learner: its process says that it has no vote, whatever list is known.
	Learner bool
	Parked  bool
	// LateRestarted: the agent's durable count says it was restarted once as a late learner.
	LateRestarted bool
	// Kept: its process is down and its agent starts it again by itself, as Assigned.
	Kept bool
	// Ended is why the process of a slot that its agent keeps running last ended,
	// for people; empty where it did not, or has come up since.
	Ended string
	// Gone: its agent attests that the directory of Assigned is no longer there, on
	// the very filesystem that held it.
	Gone bool
	// Version of its running etcd, and the minor in which its database is stored; empty unknown.
	Version, Storage string
	// Outdated is why what runs is not what the spec asks for; empty: it is, or nothing is known.
	Outdated string
	// OnTrial: it was rolled, serves, and has not taken a write yet. Harms is how it refused one.
	OnTrial bool
	Harms   string
	// Cramped: it has reached a quota that its last roll lowered, and no member takes writes.
	Cramped bool
	// CanRollBack: it was rolled, has not served since or Harms, and what it ran before is known.
	CanRollBack bool
	// Failing: its process has died again and again since it was last told to run.
	Failing bool
	// RollFailed is why it went back to what it ran before the present wish.
	RollFailed string
	// Args is what takes part in apply, read from the running process ("max-learners=8"); empty
	// unknown.
	Args string
}

// Proxy of a node.
type Proxy struct {
	// Routed: its targets are the members of the list, those on their way out
	// drained (State.Drains), and one of the others is admitted.
	Routed Tri
}

// Node is one node, named by the spec or by a member on it.
type Node struct {
	Name  string
	Agent Answer
	Why   string // of the silence, for people
	// SpecCurrent: its agent stores the wanted spec.
	SpecCurrent Tri
	// Behind: its agent is in an older epoch than the cluster's; another recovery
	// left it out.
	Behind bool
	// Cluster is the ID that its agent has on record for its epoch, in words; empty unknown.
	Cluster string
	Member  Slot
	Seed    Slot
	Proxy   Proxy
	CAKey   CAKey
	// Disk under its data directory; not part of String, since it changes all the time.
	Disk Disk
	// Unfit says why a member that starts there now would come to nothing
	// (certificates, ports, mounts), for people; empty: nothing is known against it.
	Unfit string
	// RollUnfit says why a member here could not become what the spec asks for.
	RollUnfit string
}

// Slot by name.
func (n *Node) Slot(s SlotName) *Slot {
	if s == SeedSlot {
		return &n.Seed
	}
	return &n.Member
}

// Member is one entry of raft's configuration, read from the leader.
type Member struct {
	ID   MemberID
	Node string   // empty: its peer URL belongs to no known node
	Slot SlotName // empty with Node
	URL  string   // for people
	Role Role
	// Started: it has a name in the list, or its process was seen.
	Started Tri
	// Serves: its client port answers, with a leader.
	Serves Tri
	// AtIndex: its applied index is within 1,000 of the leader's, from one look (I7).
	AtIndex Tri
	// Late: it received a database snapshot in this life, holds the leader's index,
	// has a leader and still serves nobody: its publish proposal was lost.
	Late Tri
	// Settled: its process runs long enough that etcd counts it as connected when
	// it judges a removal (5 s, mayRemoveMember); unknown holds nothing back.
	Settled Tri
	// Clients: some proxy has connections to it.
	Clients Tri
	// Moved says who lists it at a peer URL where its node's agent says it no longer is;
	// empty: nobody, or nothing is known.
	Moved string
	// Lag in entries behind the leader, for choosing and for people; meaningful when AtIndex is
	// known.
	Lag uint64
}

// Tombstone of a member.
type Tombstone struct {
	ID    MemberID
	Final bool
	// Partial: not every agent that answers has it; the step that wrote it, or
	// withdrew it, was cut short.
	Partial bool
}

// Grant is this driver's grant at the joint majorities.
type Grant struct {
	Held Tri
	// By names another holder, for people.
	By string
}

// Proof says which members had equal HashKV at one revision, under which list.
// The hands drop it when member list, epoch or driver change.
type Proof struct {
	// Members proved, sorted; empty: nothing proved.
	Members []MemberID
	// Differ names what differed; a difference stops everything.
	Differ string
}

// Has says whether all ids are proved.
func (p Proof) Has(ids ...MemberID) bool {
	for _, id := range ids {
		ok := false
		for _, m := range p.Members {
			ok = ok || m == id
		}
		if !ok {
			return false
		}
	}
	return true
}

// Preflight says which members' own membership records were compared with the
// served list before a change of the minor version, and what was found. The hands
// drop it when member list, epoch or driver change.
type Preflight struct {
	Members  []MemberID
	Problems []string
}

// State is everything that may be known in one look. Slices are sorted (Nodes
// in the spec's order, then others by name; Members by ID).
type State struct {
	Want  Want
	Nodes []Node
	// Epoch is the newest that any agent has adopted; 0 unknown.
	Epoch uint64
	// ListKnown: Members is raft's configuration; otherwise Members is empty.
	ListKnown bool
	Members   []Member
	Leader    MemberID // 0 unknown
	// Founded: the agents know the cluster's ID, so a seed that makes one would be
	// the second (I1).
	Founded bool
	// DBSize is the leader's database in bytes, 0 unknown; not part of String.
	DBSize int64
	// Unstarted are voters that never started, in words, of a list that a member
	// serves while no leader answers: they say why a wait will not pass by itself.
	Unstarted []string
	// ClusterVersion is the minor that all members agreed on ("3.7"); empty unknown.
	ClusterVersion string
	// Downgrade is the minor to which etcd has a downgrade enabled; empty: none.
	Downgrade  string
	Grant      Grant
	Proof      Proof
	Preflight  Preflight
	Tombstones []Tombstone
}

// Node finds a node by name, nil where there is none.
func (s *State) Node(name string) *Node {
	for i := range s.Nodes {
		if s.Nodes[i].Name == name {
			return &s.Nodes[i]
		}
	}
	return nil
}

// Member finds a member by ID, nil where there is none.
func (s *State) Member(id MemberID) *Member {
	for i := range s.Members {
		if s.Members[i].ID == id {
			return &s.Members[i]
		}
	}
	return nil
}

// MemberOn finds the member of a node's slot, nil where there is none.
func (s *State) MemberOn(node string, slot SlotName) *Member {
	for i := range s.Members {
		if s.Members[i].Node == node && s.Members[i].Slot == slot {
			return &s.Members[i]
		}
	}
	return nil
}

// SeedMember finds the seed in the list, nil where there is none.
func (s *State) SeedMember() *Member {
	for i := range s.Members {
		if s.Members[i].Slot == SeedSlot {
			return &s.Members[i]
		}
	}
	return nil
}

// Tombstone finds a member's tombstone.
func (s *State) Tombstone(id MemberID) *Tombstone {
	for i := range s.Tombstones {
		if s.Tombstones[i].ID == id {
			return &s.Tombstones[i]
		}
	}
	return nil
}

// Voters lists the voters.
func (s *State) Voters() []Member { return s.withRole(Voter) }

// Learners lists the learners.
func (s *State) Learners() []Member { return s.withRole(Learner) }

func (s *State) withRole(r Role) []Member {
	var out []Member
	for _, m := range s.Members {
		if m.Role == r {
			out = append(slices.Grow(out, len(s.Members)-len(out)), m) // one allocation, and nil for none
		}
	}
	return out
}

// Clone copies a state deeply.
func (s State) Clone() State {
	s.Want.Nodes = append([]string(nil), s.Want.Nodes...)
	s.Want.Forget = append([]MemberID(nil), s.Want.Forget...)
	s.Want.Leave, s.Want.Lost = slices.Clone(s.Want.Leave), slices.Clone(s.Want.Lost)
	s.Want.LostMembers = slices.Clone(s.Want.LostMembers)
	s.Preflight = Preflight{Members: slices.Clone(s.Preflight.Members), Problems: slices.Clone(s.Preflight.Problems)}
	s.Nodes = append([]Node(nil), s.Nodes...)
	s.Members = append([]Member(nil), s.Members...)
	s.Proof.Members = append([]MemberID(nil), s.Proof.Members...)
	s.Tombstones = append([]Tombstone(nil), s.Tombstones...)
	s.Unstarted = append([]string(nil), s.Unstarted...)
	return s
}

// Normalize sorts what has an order: members by ID, tombstones and proof by ID.
func (s *State) Normalize() {
	sort.Slice(s.Members, func(i, j int) bool { return s.Members[i].ID < s.Members[j].ID })
	sort.Slice(s.Tombstones, func(i, j int) bool { return s.Tombstones[i].ID < s.Tombstones[j].ID })
	sort.Slice(s.Proof.Members, func(i, j int) bool { return s.Proof.Members[i] < s.Proof.Members[j] })
}
