package pivot

import (
	"fmt"
	"slices"
	"strings"
)

// rule looks at one concern. It answers with a step, refusals, or the zero
// Decision: nothing to say, ask the next rule.
type rule func(*State) Decision

func (d Decision) silent() bool { return d.Step == nil && len(d.Refusals) == 0 }

// memberRules decide towards managed members, in this order: what is whole
// starts, what cannot be known is refused, what is half done is finished, then
// growth, then the way out of the seed (doc.go, "Order of a pivot").
var memberRules = []rule{
	oneCluster, startWhole, rollBackLeaderless, foreignMembers, silentNodes, knownDirectories, unstartedVoters,
	knownList, movedVoters,
	forgetLearners, finishTombstones, withdrawTombstones, stopRemoved, dropLearners,
	replaceLost, directories, rollBack, downgradeFirst, joinsDowngrade, unfitNodes, registerLearners, restartLate,
	startLearners,
	awaitLearners, votersServe, promoteLearners, proveBeforeLeaving, routeMembers, promoteLast,
	moveLeader, keepCAKey, leaveSeed, leaveUnnamed, proveBeforeRetiring, routeAll,
	retireLeft, awaitVoters, storeSpec, rollMembers,
}

// seedRules decide towards one seed on the spec's first node: they start the one
// that init made, and go back to one from managed members (doc.go, "Order of an
// unpivot"). They end in the very state a pivot begins with.
var seedRules = []rule{
	oneCluster, startWhole, seedElsewhere, foreignMembers, silentNodes, knownDirectories, unstartedVoters, firstSeed,
	knownList, movedVoters,
	forgetLearners, finishTombstones, withdrawTombstones, stopRemoved, dropLearners,
	replaceLost, memberPlaces, seedPlace, awaitStanding, unfitSeed, registerSeed, restartLate, startJoiningSeed,
	awaitLearners, ownMemberFirst, promoteSeed, leaveMembers, proveBeforeRetiring, routeAll,
	retireLeft, awaitVoters,
}

// Next decides the one next step from the state, or refuses by name. It never
// fails and never has an effect; the step still passes every guard (Check).
func Next(s State) Decision {
	d := decide(&s)
	if d.Step == nil || d.Step.Kind == Done {
		return d
	}
	if r := Check(s, *d.Step); r != nil {
		return refuse(*r)
	}
	if d2 := mayAct(&s, *d.Step); !d2.silent() {
		return d2
	}
	return d
}

func decide(s *State) Decision {
	switch s.Want.Target {
	case TargetMembers:
		return firstOf(s, memberRules, "every named node has a voter that serves, and no seed is left")
	case TargetSeed:
		return firstOf(s, seedRules, "the seed serves and is the only member. `bootstrap pivot` moves it to managed "+
			"members")
	}
	return refuse(Refusal{Name: "NoSpec", Step: WriteSpec, Cites: "I10", Found: "no agent that answers has one",
		Want: "`bootstrap init` on the first node, or an agent that has the spec"})
}

func firstOf(s *State, rules []rule, done string) Decision {
	for _, r := range rules {
		if d := r(s); !d.silent() {
			return d
		}
	}
	return do(Done, done)
}

// mayAct asks for the grant and the spec before any other step.
func mayAct(s *State, step Step) Decision {
	if s.Grant.Held != Yes {
		if s.Grant.By != "" {
			return refuse(Refusal{Name: "GrantHeld", Step: TakeGrant, Wait: true, Found: s.Grant.By,
				Want: "the end of that driver, or of its grant"})
		}
		if r := majoritiesAnswer(s); r != nil {
			return refuse(*r)
		}
		return do(TakeGrant, "before "+step.String())
	}
	for _, n := range s.Nodes {
		if n.Agent == Answers && n.Behind && s.Want.Has(n.Name) && s.ListKnown {
			return doOn(AdoptEpoch, n.Name, "", 0, "its agent is in an older epoch than the cluster that serves")
		}
	}
	return storeSpec(s)
}

func majoritiesAnswer(s *State) *Refusal {
	answered := map[string]bool{}
	var silent, voters []string
	for _, n := range s.Nodes {
		if n.Agent == Answers {
			answered[n.Name] = true
		} else {
			silent = append(silent, n.Name)
		}
	}
	for _, m := range s.Voters() {
		voters = append(voters, m.Node)
	}
	if len(voters) == 0 {
		voters = s.Want.Nodes
	}
	if JointMajority(answered, voters, s.Want.Nodes) {
		return nil
	}
	return &Refusal{Name: "NoMajority", Step: TakeGrant, Cites: "I4", Found: "silent: " + strings.Join(silent, ", "),
		Want: "the agents of a majority of the voters, and of a majority of the wanted nodes"}
}

// foreignMembers: members are IDs; what is not understood is refused, never
// removed (etcd-operator#1366). Only an unstarted learner that a person named goes.
func foreignMembers(s *State) Decision {
	for _, m := range s.Members {
		switch {
		case m.Node == "" && !forgettable(s, m):
			return refuse(foreign(m))
		case m.Node != "" && m.Slot == MemberSlot && !s.Want.Has(m.Node) && !s.Want.Leaves(m.Node):
			return refuse(Refusal{Name: "MemberNotNamed", Step: RemoveMember, Node: m.Node, Cites: "I4",
				Found: fmt.Sprintf("%s %s on %s", m.Role, m.ID, m.Node), Want: "this node in --nodes, or --remove " +
					m.Node})
		}
	}
	return Decision{}
}

// forgetLearners comes after every node has answered: a person's word says that
// this learner will not come, not that a silent node may be passed over (I4).
func forgetLearners(s *State) Decision {
	for _, m := range s.Members {
		if m.Node == "" && forgettable(s, m) {
			return doOn(RemoveMember, "", "", m.ID,
				fmt.Sprintf("learner %s at %s never started, and a person declared that it never will", m.ID, m.URL))
		}
	}
	return Decision{}
}

func forgettable(s *State, m Member) bool {
	return m.Role == Learner && m.Started != Yes && forgotten(s, m.ID)
}

func forgotten(s *State, id MemberID) bool {
	for _, f := range s.Want.Forget {
		if f == id {
			return true
		}
	}
	return false
}

func foreign(m Member) Refusal {
	r := Refusal{Name: "ForeignMember", Step: RemoveMember, Cites: "I4",
		Found: fmt.Sprintf("%s %s at %s", m.Role, m.ID, m.URL),
		Want:  "its node in --nodes, or the removal of the member by its ID"}
	if m.Started != Yes {
		r.Found = fmt.Sprintf("%s %s at %s, which never started", m.Role, m.ID, m.URL)
		if m.Role == Learner {
			r.Want = "this member, or if it will never start, --forget-learner " + m.ID.String()
		}
	}
	return r
}

// movedVoters: who has another address now is told to the others, who dial the old one.
// A learner is never updated in place (I7).
func movedVoters(s *State) Decision {
	for _, m := range s.Voters() {
		if n := s.Node(m.Node); m.Moved != "" && n != nil && n.Agent == Answers {
			return doOn(UpdateMember, m.Node, m.Slot, m.ID, m.Moved)
		}
	}
	return Decision{}
}

// startWhole: a whole directory of this cluster just starts (I9), whoever else is silent.
func startWhole(s *State) Decision {
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if n.Agent != Answers {
			continue
		}
		if startable(s, &n.Member) && !leaving(s, n, MemberSlot) {
			return doOn(StartMember, n.Name, MemberSlot, n.Member.ID,
				"its directory is whole, and its process is not running")
		}
		if startable(s, &n.Seed) && !leaving(s, n, SeedSlot) {
			return doOn(StartSeed, n.Name, SeedSlot, n.Seed.ID,
				"its directory is whole, and its process is not running")
		}
	}
	return Decision{}
}

func startable(s *State, sl *Slot) bool {
	if sl.Class != Whole || sl.Proc != Down || sl.ID == 0 || sl.kept(sl.ID) {
		return false
	}
	if t := s.Tombstone(sl.ID); t != nil && t.Final {
		return false
	}
	return !s.ListKnown || s.Member(sl.ID) != nil
}

// goes says that the target leaves nothing in this slot: on the way to members the
// seed's, and any on a node that was taken out of the spec; on the way to a seed every member's,
// and a seed's on any other node.
func (s *State) goes(node string, slot SlotName) bool {
	switch s.Want.Target {
	case TargetMembers:
		return slot == SeedSlot || s.Want.Leaves(node)
	case TargetSeed:
		return slot == MemberSlot || len(s.Want.Nodes) == 0 || node != s.Want.Nodes[0]
	}
	return false
}

// leaving: a voter parked on its way out (its removal is decided) stays down while the others
// carry the list without it; where they do not, it is a voter like any other and starts.
func leaving(s *State, n *Node, slot SlotName) bool {
	sl := n.Slot(slot)
	if !sl.Parked || !s.goes(n.Name, slot) || s.Tombstone(sl.ID) == nil {
		return false
	}
	if s.ListKnown {
		have, need, _ := s.quorumWith(map[MemberID]bool{sl.ID: true}, nil, nil)
		return have >= need && s.Drains(sl.ID)
	}
	running := 0
	for i := range s.Nodes { // the others may still elect by themselves
		o := &s.Nodes[i]
		here := 0
		for _, other := range []SlotName{MemberSlot, SeedSlot} {
			if sl := o.Slot(other); (o.Name != n.Name || other != slot) && sl.Class == Running && !sl.Learner {
				here++
			}
		}
		dead := s.Tombstone(o.Member.ID)
		if o.Agent != Answers || here == 0 && (o.Name == n.Name || dead == nil || !dead.Final) {
			return false
		}
		running += here
	}
	return running > 1 // who is stopped before its removal is one of three or more
}

func silentNodes(s *State) Decision {
	var rs []Refusal
	for _, n := range s.Nodes {
		if n.Agent == Answers || s.gone(n.Name) {
			continue
		}
		rs = append(rs, Refusal{Name: "NodeSilent", Step: WriteSpec, Node: n.Name, Wait: anyRead(s), Cites: "I4",
			Found: orWord(n.Why, "no answer"), Want: "its agent, and a network to its agent port"})
	}
	return Decision{Refusals: rs}
}

func knownDirectories(s *State) Decision {
	var rs []Refusal
	for _, n := range s.Nodes {
		if n.Agent != Answers {
			continue // the rule before let it pass
		}
		for _, name := range []SlotName{MemberSlot, SeedSlot} {
			sl := n.Slot(name)
			if s.goes(n.Name, name) && sl.Proc == Down && (sl.Reading || onItsWayOut(s, n.Name, name)) {
				continue // only retiring it hangs on its directory, and waits for it
			}
			if s.ListKnown && s.Leader != 0 && !s.Want.Has(n.Name) && s.MemberOn(n.Name, name) == nil &&
				sl.Proc == Down {
				continue // a disk that died with what nobody counts on any more
			}
			if sl.Class == ClassUnknown || sl.Proc == ProcUnknown {
				rs = append(rs, Refusal{Name: "DirectoryUnknown", Step: StartMember, Node: n.Name, Wait: sl.Reading,
					Cites: "I10",
					Found: fmt.Sprintf("the %s's directory cannot be read: %s", name, sl.Reason),
					Want:  "a directory that can be read"})
			}
		}
	}
	return Decision{Refusals: rs}
}

func knownList(s *State) Decision {
	if !s.ListKnown || s.Leader == 0 || len(s.Voters()) == 0 {
		r := Refusal{Name: "NoLeader", Step: RegisterLearner, Wait: true, Cites: "I4",
			Found: "no running member has a leader", Want: "the election of one by the running members"}
		switch {
		case !anyRuns(s): // every node answered, and whatever may start was started before
			r.Wait, r.Found, r.Want = false,
				"no etcd member is running, and no node has a data directory that can be started",
				"a member's data directory that is whole"
		case leaderUnseen(s):
			r.Name, r.Cites = "LeaderSilent", "I7"
			r.Found, r.Want = leaderWords(s), "the agent on its node, or the election of a member whose agent answers"
		}
		return Decision{Refusals: append([]Refusal{r}, allEnded(s, r.Step)...)}
	}
	if q, words := s.quorum(); q != QuorumHeld {
		name := "QuorumUnknown"
		if q == QuorumLost {
			name = "QuorumLost"
		}
		r := Refusal{Name: name, Step: RegisterLearner, Wait: true, Cites: "I2",
			Found: words, Want: fmt.Sprintf("%d of %d voters that serve", Majority(len(s.Voters())), len(s.Voters()))}
		return Decision{Refusals: append([]Refusal{r}, allEnded(s, r.Step)...)}
	}
	return Decision{}
}

// anyRead: a directory is being read, and may be one to start in a moment.
func anyRead(s *State) bool {
	return slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.Member.Reading || n.Seed.Reading })
}

// anyRuns: a process runs, or its agent or a driver is about to start it.
func anyRuns(s *State) bool {
	if anyRead(s) {
		return true
	}
	for i := range s.Nodes {
		for _, sl := range []*Slot{&s.Nodes[i].Member, &s.Nodes[i].Seed} {
			if sl.Class == Running || sl.Class == Whole && sl.kept(sl.ID) {
				return true
			}
		}
	}
	return false
}

// onItsWayOut: a voter that was stopped and is still in the list.
func onItsWayOut(s *State, node string, slot SlotName) bool {
	n, m := s.Node(node), s.MemberOn(node, slot)
	return m != nil && stopped(s, m) && n.Slot(slot).Parked
}

// unstartedVoters: a voter that was added by other means and never came stops
// every election; no wait ends that (field case M1).
func unstartedVoters(s *State) Decision {
	if len(s.Unstarted) == 0 || s.ListKnown && s.Leader != 0 {
		return Decision{}
	}
	return refuse(Refusal{Name: "UnstartedVoter", Step: RegisterLearner, Cites: "I2",
		Found: strings.Join(s.Unstarted, ", ") + "",
		Want:  "the start of this member at its address, or a new seed without it: bootstrap recover --despite-quorum"})
}

// finishTombstones: a removal read in the list is final (I8).
func finishTombstones(s *State) Decision {
	for _, t := range s.Tombstones {
		if !t.Final && s.Member(t.ID) == nil {
			return doOn(FinishTombstone, "", "", t.ID, "it is no longer in the member list")
		}
	}
	return Decision{}
}

// withdrawTombstones: a removal that was decided and that the target no longer
// asks for, because a person turned round, is taken back while the list still
// names the member (I8).
func withdrawTombstones(s *State) Decision {
	for _, t := range s.Tombstones {
		if m := s.Member(t.ID); m != nil && !t.Final && m.Node != "" && !s.goes(m.Node, m.Slot) && s.lostWhy(m) == "" {
			return doOn(WithdrawTombstone, m.Node, m.Slot, t.ID,
				"the spec wants this member again, and it is still in the member list")
		}
	}
	return Decision{}
}

// dropLearners: a learner that the target has no place for takes no vote with it.
func dropLearners(s *State) Decision {
	for _, m := range s.Learners() {
		if m.Node != "" && s.goes(m.Node, m.Slot) {
			return doOn(RemoveMember, m.Node, m.Slot, m.ID, fmt.Sprintf("it is a learner, and the spec wants %s",
				s.Want.Target.words()))
		}
	}
	return Decision{}
}

// directories: what stands in a learner's way is retired, what is not understood refused.
func directories(s *State) Decision {
	if d := seedHasData(s); !d.silent() {
		return d
	}
	for _, name := range s.Want.Nodes {
		if d := directoryOf(s, name, MemberSlot); !d.silent() {
			return d
		}
	}
	return Decision{}
}

// seedHasData: a seed of the list that is a voter has a directory that can start.
func seedHasData(s *State) Decision {
	m := s.SeedMember()
	if m == nil || m.Role != Voter || stopped(s, m) {
		return Decision{}
	}
	if n := s.Node(m.Node); n != nil && n.Seed.Class != Running && n.Seed.Class != Whole {
		return refuse(Refusal{Name: "SeedDirectory", Step: StartSeed, Node: n.Name, Cites: "I3",
			Found: fmt.Sprintf("seed %s is in the member list, and its directory is %s", m.ID, withReason(&n.Seed)),
			Want:  "this directory, or the removal of the member by its ID"})
	}
	return Decision{}
}

// directoryOf looks at the place of a member that the target wants.
func directoryOf(s *State, name string, slot SlotName) Decision {
	n := s.Node(name)
	if n == nil {
		return Decision{}
	}
	m, sl := s.MemberOn(name, slot), n.Slot(slot)
	switch {
	case sl.Class == Foreign:
		return refuse(Refusal{Name: "ForeignDirectory", Step: StartMember, Node: name, Cites: "I3",
			Found: sl.Reason, Want: "this directory moved away by hand. Nothing in it was touched"})
	case sl.Class == Running && (m == nil || sl.ID != m.ID):
		return refuse(Refusal{Name: "UnknownProcess", Step: RegisterLearner, Node: name, Wait: true, Cites: "I1",
			Found: fmt.Sprintf("a process of member %s is running there, and this member is not in the list", sl.ID),
			Want:  "its end"})
	case brokenOff(m, sl):
		return doOn(RemoveMember, name, slot, m.ID,
			fmt.Sprintf("the learner's directory is %s, so the node joins again", sl.Class.words()))
	case stale(s, m, sl):
		return doOn(RetireDirectory, name, slot, sl.ID,
			fmt.Sprintf("its directory is %s and belongs to no member in the list: %s", sl.Class.words(),
				orWord(sl.Reason, "it is kept in the attic")))
	case m != nil && m.Started == Yes && (sl.Class == Absent || sl.Class == Empty):
		if m.Role == Learner {
			return doOn(RemoveMember, name, slot, m.ID, "the learner has lost its directory, so the node joins again")
		}
		return lostDirectory(m)
	case m != nil && m.Role == Voter && (sl.Class == Part || sl.Class == Older):
		return refuse(Refusal{Name: "PartDirectory", Step: StartMember, Node: name, Cites: "I3",
			Found: fmt.Sprintf("the directory of voter %s is %s", m.ID, withReason(sl)),
			Want:  "the right disk, or this directory moved aside"})
	}
	return Decision{}
}

// brokenOff: a learner that has run and whose directory cannot start. It is
// removed before its directory is retired: the other way round the list would
// name an identity that ran, with nothing on disk to tell it from one that
// never did, and it would be started on nothing (I9, k3k#836).
func brokenOff(m *Member, sl *Slot) bool {
	if m == nil || m.Role != Learner {
		return false
	}
	return sl.Class == Part && (sl.ID == 0 || sl.ID == m.ID) || m.Started == Yes && (sl.Class == Part ||
		sl.Class == Older)
}

// stale: a directory of ours that no member of the list owns, its process down.
func stale(s *State, m *Member, sl *Slot) bool {
	switch sl.Class {
	case Part, Older:
		return m == nil || m.Role == Learner
	case Whole:
		return s.Member(sl.ID) == nil
	}
	return false
}

func withReason(sl *Slot) string {
	if sl.Reason == "" {
		return sl.Class.words()
	}
	return sl.Class.words() + ": " + sl.Reason
}

func orWord(s, or string) string {
	if s == "" {
		return or
	}
	return s
}
