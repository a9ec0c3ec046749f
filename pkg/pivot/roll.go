package pivot

import (
	"fmt"
	"slices"
	"strings"
)

// Rolling: members are brought to the spec's version and settings one at a time,
// followers first, the leader last and after it has handed over: one change of
// leadership in all (field case P5, U6). Each must serve in sync, and take a write,
// before the next.

// outdated are the voters that are not what the spec asks for, in the order in
// which they are rolled. Nothing is said of seeds: they end with the pivot.
func (s *State) outdated() []Member {
	if s.Want.Target != TargetMembers || s.SeedMember() != nil {
		return nil
	}
	var out []Member
	for _, m := range s.Voters() {
		if sl := s.slotOf(&m); sl != nil && sl.Outdated != "" && m.Slot == MemberSlot {
			out = append(out, m)
		}
	}
	rank := func(m Member) int {
		if m.ID == s.Leader {
			return len(s.Want.Nodes) + 1
		}
		return slices.Index(s.Want.Nodes, m.Node)
	}
	slices.SortStableFunc(out, func(a, b Member) int { return rank(a) - rank(b) })
	return out
}

// rolling is the member whose turn it is and that therefore drains; 0 none. While
// anybody is down, or alone, nobody drains.
func (s *State) rolling() MemberID {
	out := s.outdated()
	if len(out) == 0 || len(s.Voters()) < 3 || out[0].ID == s.Leader || len(s.Learners()) > 0 {
		return 0
	}
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.Agent == Answers && s.Want.Has(n.Name) && (n.SpecCurrent != Yes || n.RollUnfit != "" ||
			n.Member.RollFailed+n.Member.Harms != "") {
			return 0
		}
	}
	for _, m := range s.Members {
		if m.Serves != Yes || s.goes(m.Node, m.Slot) {
			return 0
		}
	}
	if s.versionProblem() != nil || !s.checked() {
		return 0
	}
	if d := s.steers(); !d.silent() {
		return 0
	}
	return out[0].ID
}

// rollBack: what was rolled, has died again and again and never served since,
// goes back to what it ran. Its deaths are the evidence, no clock is.
func rollBack(s *State) Decision {
	for _, m := range s.Voters() {
		if sl := s.slotOf(&m); sl != nil && sl.CanRollBack && sl.Failing && m.Serves != Yes {
			return doOn(RollBackMember, m.Node, m.Slot, m.ID, "it does not come up: "+orWord(sl.Ended,
				"its process ended"))
		}
		if why := s.harm(&m); why != "" {
			return doOn(RollBackMember, m.Node, m.Slot, m.ID, why)
		}
	}
	return Decision{}
}

// harm is why a member that serves goes back now; empty: it does not. That is a restart, so the
// other voters have to serve. A quota that is reached after the roll has ended does what it is for.
func (s *State) harm(m *Member) string {
	switch sl := s.slotOf(m); {
	case sl == nil || sl.Harms == "" && !sl.Cramped:
	case slices.ContainsFunc(s.Voters(), func(o Member) bool { return o.Serves != Yes }):
	case sl.Harms != "" && sl.CanRollBack:
		return "it refuses writes: " + sl.Harms
	case sl.Cramped && len(s.outdated()) > 0:
		return "the database has reached its lower quota, and etcd has raised NOSPACE"
	}
	return ""
}

// tried: a roll neither goes on nor ends before the member that was restarted has taken a write.
func tried(s *State) Decision {
	for _, m := range s.Voters() {
		switch sl := s.slotOf(&m); {
		case sl == nil || s.Node(m.Node).SpecCurrent != Yes:
		case sl.Harms != "":
			return refuse(Refusal{Name: "RollFailed", Step: RollMember, Node: m.Node,
				Found: "it refuses writes, and cannot go back: " + sl.Harms, Want: "another version or other settings"})
		case sl.OnTrial:
			return refuse(Refusal{Name: "NotServing", Step: RollMember, Node: m.Node, Wait: true,
				Found: "it has not taken a write since its restart", Want: "a write that it takes"})
		}
	}
	return Decision{}
}

// rollBackLeaderless is rollBack where no list is known, since too few others serve:
// of one voter nobody does. It waits for no silent node either, which it harms in nothing.
func rollBackLeaderless(s *State) Decision {
	if s.ListKnown {
		return Decision{}
	}
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.Agent == Answers && n.Member.CanRollBack && n.Member.Failing && n.Member.Assigned != 0 {
			return doOn(RollBackMember, n.Name, MemberSlot, n.Member.Assigned,
				"it does not come up: "+orWord(n.Member.Ended, "its process ended"))
		}
	}
	return Decision{}
}

// downgradeFirst: an etcd of a lower minor cannot join a cluster of a higher one,
// so members go down before others are added. And while a downgrade is enabled,
// which it is until every member runs the lower minor, an etcd of either ends as
// soon as it joins (etcd server/etcdserver/cluster_util.go, allowedVersionRange);
// etcd in turn does not end the downgrade before all of the list answer.
func downgradeFirst(s *State) Decision {
	if len(missing(s)) == 0 || !s.down() && s.Downgrade == "" {
		return Decision{}
	}
	if d := storeSpec(s); !d.silent() {
		return d
	}
	if !s.down() {
		if d := s.steers(); !d.silent() {
			return d
		}
	}
	if s.down() || s.minorChanges() {
		return rollMembers(s)
	}
	return refuse(Refusal{Name: "DowngradeEnabled", Step: RegisterLearner, Wait: true,
		Found: "the downgrade to " + s.Downgrade + " is enabled",
		Want:  "its end. etcd ends it when every member runs that minor version"})
}

// joinsDowngrade: a learner was registered and a downgrade enabled since, or a
// driver of before knew no better. With every voter at the minor that is left to
// end by hand, or neither the downgrade ends nor the learner starts.
func joinsDowngrade(s *State) Decision {
	if s.Downgrade == "" || s.down() || s.wantsMinor() == "" || s.minorChanges() && s.Downgrade == s.wantsMinor() {
		return Decision{}
	}
	for _, m := range s.Learners() {
		if m.Serves != Yes {
			return do(CancelDowngrade, fmt.Sprintf("the downgrade cannot end before learner %s starts, and the "+
				"learner cannot start before the downgrade ends", m.ID))
		}
	}
	return Decision{}
}

func rollMembers(s *State) Decision {
	out := s.outdated()
	if d := rollRefused(s, out); !d.silent() {
		return d
	}
	if d := tried(s); !d.silent() {
		return d
	}
	if len(out) == 0 {
		return turnedRound(s)
	}
	if d := othersStand(s, RollMember, anotherChanges, noOne); !d.silent() {
		return d
	}
	if !s.checked() {
		return do(CheckMembership, "the members' own records must be right before an upgrade")
	}
	if d := s.steers(); !d.silent() {
		return d
	}
	var rs []Refusal
	for _, m := range s.Voters() {
		if m.AtIndex != Yes {
			rs = append(rs, Refusal{Name: "NotInSync", Step: RollMember, Node: m.Node, Wait: true, Cites: "I2",
				Found: fmt.Sprintf("%d entries are missing", m.Lag), Want: "at most 1000 missing entries"})
		}
	}
	if len(rs) > 0 {
		return refuse(rs...)
	}
	m := out[0]
	if m.ID == s.Leader && len(s.Voters()) > 1 {
		return moveTo(s, "the leader is restarted last, after it has handed over", func(o Member) int {
			if o.ID == m.ID {
				return never
			}
			return 0
		})
	}
	if d := proxiesTo(s, "the proxy of %s still sends new clients to the member that is restarted next"); !d.silent() {
		return d
	}
	return doOn(RollMember, m.Node, m.Slot, m.ID, s.slotOf(&m).Outdated)
}

// turnedRound: a downgrade was enabled, no member was rolled, and a person wants
// the minor back that all still run.
func turnedRound(s *State) Decision {
	if s.Downgrade == "" || s.down() {
		return Decision{}
	}
	return s.steers()
}

// rollRefused: what somebody must put right before the first member is touched.
func rollRefused(s *State, out []Member) Decision {
	var rs []Refusal
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if n.Agent != Answers || !s.Want.Has(n.Name) {
			continue
		}
		if why := n.Member.RollFailed; why != "" {
			rs = append(rs, Refusal{Name: "RollFailed", Step: RollMember, Node: n.Name,
				Found: why + ". It runs again what it ran before", Want: "another version or other settings"})
		}
		if n.RollUnfit != "" {
			rs = append(rs, Refusal{Name: "RollUnfit", Step: RollMember, Node: n.Name, Found: n.RollUnfit,
				Want: "what the spec asks for, on every node"})
		}
	}
	if len(out) == 0 && len(rs) == 0 {
		return Decision{}
	}
	if r := s.versionProblem(); r != nil {
		rs = append([]Refusal{*r}, rs...)
	}
	if len(s.Preflight.Problems) > 0 && s.minorChanges() {
		rs = append(rs, Refusal{Name: "MembershipDiffers", Step: RollMember, Found: strings.Join(s.Preflight.Problems,
			"; "), Want: "the same members in every member's own records"})
	}
	return Decision{Refusals: rs}
}

// minorChanges: some voter runs another minor than the spec asks for.
func (s *State) minorChanges() bool {
	minor := s.wantsMinor()
	for _, m := range s.Voters() {
		sl := s.slotOf(&m)
		if sl == nil || minor == "" {
			continue
		}
		if v, ok := parseVersion(sl.Version); ok && v.short() != minor {
			return true
		}
	}
	return false
}

// checked: every voter's own records of members were compared with the list, where
// the minor changes (field case U1).
func (s *State) checked() bool {
	if !s.minorChanges() {
		return true
	}
	if len(s.Preflight.Problems) > 0 {
		return false
	}
	for _, m := range s.Voters() {
		if !slices.Contains(s.Preflight.Members, m.ID) {
			return false
		}
	}
	return true
}
