// Package advice says what a person does next. The planner decides for a driver, to which "wait" means
// "observe again". A person needs to know more: whether anything changes without them, and what to type.
//
// [For] is a pure function, like the planner. Its law is that whoever does exactly what it says is better off:
// it tells no command that would be refused, and asks for no wait that cannot end. The planner's walks follow
// it from every state, and write docs/reference/situations-status.md.
package advice

import (
	"fmt"
	"slices"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
)

// Need is what a situation needs of a person.
type Need string

// The needs, from the least to the most.
const (
	Nothing Need = "nothing"
	Wait    Need = "wait"
	Act     Need = "act"
)

// Advice is one situation, and the ways out of it.
type Advice struct {
	// Situation is a name that `bootstrap explain` knows.
	Situation string `json:"situation"`
	Node      string `json:"node,omitempty"`
	Need      Need   `json:"need"`
	// Text says what is the case.
	Text string `json:"text"`
	// Ways exclude each other. The one that gives up least comes first.
	Ways []Way `json:"ways,omitempty"`
}

// Way is one thing that a person can do.
type Way struct {
	// Text says when this way is right, and what is to be done by hand.
	Text string `json:"text"`
	// Commands are lines for a shell. On is the node to run them on; if it is empty, any will do.
	Commands []string `json:"commands,omitempty"`
	On       string   `json:"on,omitempty"`
}

// Symptoms are facts on which no step of a driver depends, and advice does.
type Symptoms struct {
	// Quorum: a member has just answered a linearizable read.
	Quorum bool
	// Majority says whether `bootstrap recover` finds the data of a majority. It counts only without Quorum.
	Majority pivot.Tri
	Alarms   []Alarm
	// Broken says in words which nodes do not reach which peer ports.
	Broken []string
	// Revision is the highest that a member has.
	Revision int64
	// Roomier is a quota above the present one under which the database can grow, such as "4Gi".
	Roomier string
	// Harmful says, by etcd's flag, what is wrong with stored settings that shut out the apiserver.
	Harmful map[string]string
	// Recovering: a recovery has built the seed, and has not added the members.
	Recovering bool
	// Operator: an operator has written the spec.
	Operator bool
	Nodes    map[string]Node
}

// Alarm is one of etcd's alarms. Member is 0 if it names none.
type Alarm struct {
	Type   string
	Member pivot.MemberID
}

// Node has the symptoms of one node. Paths are quoted for the shell.
type Node struct {
	Address string
	// Dirs are its data directories.
	Dirs map[pivot.SlotName]string
	// StateDir is its agent's.
	StateDir string
	// NoCertificates: files of its certificates are gone.
	NoCertificates bool
	// ApiserverWaits is why its agent leaves the apiserver in kubelet's back-off, if it does.
	ApiserverWaits string
	// Etcdctl is the line that prepares a shell on this node for etcdctl.
	Etcdctl string
	// Promised: it starts nothing, because it has promised a newer epoch to a recovery.
	Promised bool
	// Stopped is why it starts nothing, if the archive or another node has said that the cluster went on elsewhere.
	Stopped string
	// NotStarted is why its etcd could not even be started.
	NotStarted string
	// Starting: its etcd began so lately that it need not serve yet.
	Starting bool
	// CutOff: its etcd names a leader, and gets no read confirmed by it.
	CutOff bool
	// ProxyDown: its proxy does not answer.
	ProxyDown bool
}

// look is all that advice is given from.
type look struct {
	pivot.State
	seen Symptoms
	// driver names who makes changes now, empty if nobody does.
	driver string
	// next is the planner's decision for a driver that has the grant and has stored the spec.
	next pivot.Decision
	// oldSpec is a node that lacks the wanted spec, empty if none does.
	oldSpec string
}

// For returns at least one piece of advice, the worst first.
func For(s pivot.State, seen Symptoms) []Advice {
	l := &look{State: s.Clone(), seen: seen, driver: s.Grant.By}
	l.Grant = pivot.Grant{Held: pivot.Yes}
	for i := range l.Nodes {
		n := &l.Nodes[i]
		if n.Agent == pivot.Answers && n.SpecCurrent != pivot.Yes && l.Want.Has(n.Name) {
			n.SpecCurrent, l.oldSpec = pivot.Yes, n.Name
		}
		for _, sl := range []*pivot.Slot{&n.Member, &n.Seed} {
			// A forecast takes it that whatever an agent keeps starting comes up.
			sl.Kept = sl.Kept && (l.usable(sl) || l.ListKnown && l.Member(sl.Assigned) == nil)
		}
	}
	l.next = pivot.Next(l.State)
	if out := l.epochs(); out != nil {
		return out
	}
	if !seen.Quorum {
		return l.withoutQuorum()
	}
	if out := slices.Concat(l.alarms(), l.silent(), l.stripped(), l.broken(), l.links(), l.proxies(),
		l.apiservers(), l.settings()); out != nil {
		return out
	}
	return l.planned()
}

func act(situation, node, text string, ways ...Way) []Advice {
	return []Advice{{Situation: situation, Node: node, Need: Act, Text: text, Ways: ways}}
}

func wait(situation, text string) []Advice {
	return []Advice{{Situation: situation, Need: Wait, Text: text,
		Ways: []Way{run("To wait until all is well, and hear if something else is needed:",
			"bootstrap status --wait")}}}
}

func byHand(format string, args ...any) Way { return Way{Text: fmt.Sprintf(format, args...)} }

func run(text string, commands ...string) Way { return Way{Text: text, Commands: commands} }

func runOn(node, text string, commands ...string) Way {
	return Way{Text: text + " On " + node + ", run:", Commands: commands, On: node}
}

// etcdctl runs on the leader's node if it can, whose proxy has a member for certain.
func (l *look) etcdctl(text string, commands ...string) Way {
	node := ""
	for _, n := range l.Nodes {
		if n.Agent == pivot.Answers && (node == "" || n.Member.ID == l.Leader || n.Seed.ID == l.Leader) {
			node = n.Name
		}
	}
	return runOn(node, text, append([]string{l.seen.Nodes[node].Etcdctl}, commands...)...)
}

// refusal finds one of the planner's refusals by its name.
func (l *look) refusal(name string) *pivot.Refusal {
	if i := slices.IndexFunc(l.next.Refusals, func(r pivot.Refusal) bool { return r.Name == name }); i >= 0 {
		return &l.next.Refusals[i]
	}
	return nil
}

// anySlot says whether a slot of a node that answers is as asked.
func (l *look) anySlot(is func(*pivot.Slot) bool) bool {
	return slices.ContainsFunc(l.Nodes, func(n pivot.Node) bool {
		return n.Agent == pivot.Answers && (is(&n.Member) || is(&n.Seed))
	})
}
