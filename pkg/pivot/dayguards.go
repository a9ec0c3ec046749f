package pivot

import "fmt"

// The guards of what happens after the pivot: replacing and rolling.

// votersServeGuard: nobody is promoted while a listed voter is down (field case M17);
// one that we stopped ourselves is about to be removed.
func votersServeGuard(s *State, step Step) *Refusal {
	if step.Kind != PromoteLearner {
		return nil
	}
	for _, m := range s.Voters() {
		if m.Serves != Yes && !stopped(s, &m) {
			return &Refusal{Node: m.Node, Cites: "I2",
				Found: fmt.Sprintf("voter %s does not serve, and with one voter more no other could fail", m.ID),
				Want:  "this voter, or its removal"}
		}
	}
	return nil
}

// rollOne: one member is down at a time; all others serve, in sync (field case U6).
func rollOne(s *State, step Step) *Refusal {
	if step.Kind != RollMember {
		return nil
	}
	m := s.Member(step.ID)
	if m == nil || m.Role != Voter || m.Slot != MemberSlot {
		return &Refusal{Cites: "I7", Found: fmt.Sprintf("member %s is not a managed voter", step.ID),
			Want: "a voter. A learner joins again instead"}
	}
	if l := s.Learners(); len(l) > 0 {
		return &Refusal{Node: l[0].Node, Cites: "I11", Found: fmt.Sprintf("member %s is a learner", l[0].ID),
			Want: "no learner while settings change"}
	}
	for _, o := range s.Voters() {
		if o.Serves != Yes || o.AtIndex != Yes {
			return &Refusal{Node: o.Node, Cites: "I2", Found: fmt.Sprintf("voter %s does not serve, or is not in sync",
				o.ID), Want: "every voter in sync before one is restarted"}
		}
	}
	return nil
}

// rollWhole: what cannot end well on every node is begun on none.
func rollWhole(s *State, step Step) *Refusal {
	if step.Kind != RollMember {
		return nil
	}
	if r := s.versionProblem(); r != nil {
		return &Refusal{Found: r.Found, Want: r.Want}
	}
	if !s.checked() {
		return &Refusal{Cites: "I10", Found: "the members' own records differ from the member list, or were not " +
			"compared", Want: "CheckMembership"}
	}
	if d := s.steers(); !d.silent() {
		return &Refusal{Found: "etcd itself is not ready: " + d.facts(), Want: "the end of that"}
	}
	for _, n := range s.Nodes {
		if n.RollUnfit != "" && s.Want.Has(n.Name) {
			return &Refusal{Node: n.Name, Found: n.RollUnfit, Want: "what the spec asks for, on every node"}
		}
	}
	return nil
}

// rollBackGuard: only what was rolled and never served since, or harms writes, goes back;
// a member that served may have data that an older etcd cannot read.
func rollBackGuard(s *State, step Step) *Refusal {
	if step.Kind != RollBackMember {
		return nil
	}
	m := s.Member(step.ID)
	if m != nil && s.harm(m) != "" {
		return nil
	}
	if n := s.Node(step.Node); !s.ListKnown && n != nil && n.Agent == Answers && n.Slot(step.Slot).Assigned == step.ID {
		// by its agent's record: without a leader it serves nobody
		m = &Member{ID: step.ID, Node: step.Node, Slot: step.Slot}
	}
	if m == nil || m.Serves == Yes {
		return &Refusal{Cites: "I9", Found: "the member serves, or is not in the list",
			Want: "a member that was restarted and does not come up"}
	}
	if sl := s.slotOf(m); sl == nil || !sl.CanRollBack {
		return &Refusal{Cites: "I9", Found: "nobody knows what it ran before",
			Want: "a member that was restarted and does not come up"}
	}
	return nil
}
