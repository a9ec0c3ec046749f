package advice

import (
	"fmt"
	"slices"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
)

// plan leads to `bootstrap recover`, which goes on with advice of its own.
func plan(text string) Way { return run(text+" This changes nothing:", "bootstrap recover") }

// epochs is about members that are held down on purpose: starting or replacing them would be wrong.
func (l *look) epochs() []Advice {
	if r := l.refusal("EpochConflict"); r != nil {
		return act("EpochConflict", "", "Two recoveries have made two clusters: "+r.Found+".",
			plan("Compare the two, to choose the one that goes on."))
	}
	for _, n := range l.Nodes {
		switch seen := l.seen.Nodes[n.Name]; {
		case seen.Stopped != "" && !l.seen.Quorum:
			return act("WentOnElsewhere", n.Name, n.Name+" has stopped, because it heard that the cluster went on "+
				"elsewhere: "+seen.Stopped,
				byHand("Look for the machines on which it went on, and start their agents."))
		case seen.Promised && l.driver != "":
			return l.driven()
		case seen.Promised:
			return act("Promised", n.Name, "A recovery has stopped the member of "+n.Name+", and was not finished.",
				plan("See how to finish it or give it up."))
		}
	}
	return nil
}

func (l *look) driven() []Advice {
	return wait("GrantHeld", "A driver is making changes: "+l.driver+".")
}

// withoutQuorum sends people to `bootstrap recover` only where that does not send them back.
func (l *look) withoutQuorum() []Advice {
	if l.refusal("NoSpec") != nil {
		return l.withoutSpec()
	}
	if r := l.refusal("UnstartedVoter"); r != nil {
		return act("UnstartedVoter", "", "No leader can be elected, because "+r.Found+". Somebody added it by hand.",
			byHand("If that member is meant to exist, start it at that address."),
			run("Otherwise see how to go on without it. This changes nothing:", "bootstrap recover --despite-quorum"))
	}
	faults := slices.Concat(l.silent(), l.broken(), l.links())
	if l.Founded && l.seen.Majority == pivot.No && l.Leader == 0 {
		return append(faults, act("MajorityMissing", "", "The data of a majority of the members is not in sight.",
			plan("Bring back every machine and disk that you can. If that is not enough, see what is left."))...)
	}
	switch {
	case faults != nil:
		return faults
	case l.next.Step != nil:
		return l.unfinished(*l.next.Step)
	case l.starting():
		return wait("Starting", "etcd is starting, and has no leader yet.")
	case !l.Founded && !l.next.Waits(): // later, a directory that is in the way may be the last copy
		return l.refused(l.next.Refusals)
	}
	return act("NoLeader", "", "The members have no leader. An election takes seconds; if this lasts, they do not "+
		"reach each other.", byHand("Check the network between the nodes. "+whatKeepsPeersApart))
}

const whatKeepsPeersApart = "Usually a firewall closes the peer port, or a node connects from an address that its " +
	"peer certificate does not have. etcd's log says which."

// withoutSpec never tells `bootstrap init`: an agent runs only on a node that belongs to a cluster already.
func (l *look) withoutSpec() []Advice {
	if l.anySlot(func(sl *pivot.Slot) bool { return sl.Class == pivot.Whole }) {
		return act("StateLost", "", "The data is there, but the agents do not know that it should run.",
			plan("See how to start it again."))
	}
	return append(l.silent(), act("NoSpec", "", "This node has joined and has no member. No agent that knows the "+
		"cluster answers, so nothing is known about etcd.",
		byHand("Look at the status on a node that has a member."))...)
}

// starting says whether an etcd may serve in a moment with nobody's help.
func (l *look) starting() bool {
	return l.anySlot(func(sl *pivot.Slot) bool {
		return sl.Reading || sl.Kept && l.usable(sl)
	}) || slices.ContainsFunc(l.Nodes, func(n pivot.Node) bool { return l.seen.Nodes[n.Name].Starting })
}

// usable says that an etcd may start on a directory: it has the data, or is empty for a first start.
func (l *look) usable(sl *pivot.Slot) bool {
	if m := l.Member(sl.Assigned); sl.Class == pivot.Absent || sl.Class == pivot.Empty {
		return !l.Founded || m != nil && m.Started != pivot.Yes
	}
	return sl.Class == pivot.Whole || sl.Class == pivot.Running || sl.Reading
}

// direct keeps etcdctl from asking the shell's web proxy for the members' addresses.
const direct = "NO_PROXY='*' "

// alarms tells CORRUPT alone, because `etcdctl alarm disarm` clears every alarm.
func (l *look) alarms() []Advice {
	for _, a := range l.seen.Alarms {
		if a.Type != "CORRUPT" {
			continue
		}
		named := "It names no member."
		if m := l.Member(a.Member); m != nil {
			named = "It names the member of " + m.Node + ", but etcd may take a damaged leader for the truth."
		} else if a.Member != 0 {
			named = "It names member " + a.Member.String() + "."
		}
		return act("AlarmCorrupt", "", "etcd refuses reads and writes, because the alarm CORRUPT is on. "+named,
			l.etcdctl("Do not clear the alarm yet. Compare the members first: one is wrong only if a majority "+
				"has another hash.", fmt.Sprint(direct+"etcdctl endpoint hashkv --cluster --rev ", l.seen.Revision)))
	}
	if len(l.seen.Alarms) == 0 {
		return nil
	}
	out := act("AlarmNoSpace", "", "etcd refuses writes, because its database has reached the quota (alarm NOSPACE).",
		l.etcdctl("Stop whatever writes so much. Then drop old revisions, shrink the database and clear the alarm.",
			fmt.Sprintf("etcdctl compact --physical --command-timeout 10m %d", l.seen.Revision),
			direct+"etcdctl defrag --cluster --command-timeout 10m", "etcdctl alarm disarm"))
	if l.seen.Roomier != "" && l.canRoll() {
		out[0].Ways = append(out[0].Ways, l.set("If the quota is too low for the data, raise it, which also clears "+
			"the alarm.", "--quota-bytes "+l.seen.Roomier))
	}
	return out
}
