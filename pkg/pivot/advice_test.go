package pivot_test

import (
	"flag"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot/advice"
	"github.com/etcd-selfhost/etcd-selfhost/test/situations"
)

//go:generate go test -count=1 -run ^TestWalkAsTold$ . -args -rewrite

const intro = "# What `bootstrap status` tells you\n" + `
This is how the status can end, with one example for each situation and its commands. Where there are several ways,
take the first one that fits. [Reading the status](../runbooks/reading-status.md) explains the rest of the output.

A test generates this page. It takes the states of the planner's walks, does what the advice says, and goes on until
all is well or [recover](situations-recover.md) takes over. ` + "`TestAsTold`" + ` runs the commands on real etcd;
it has no systemd, and starts an agent itself.
`

// symptoms are those of nodes that were installed with the defaults.
func symptoms(s pivot.State, starting bool) advice.Symptoms {
	seen := advice.Symptoms{Quorum: s.ListKnown && s.Leader != 0, Revision: 1624, Nodes: map[string]advice.Node{}}
	for _, n := range s.Nodes {
		seen.Nodes[n.Name] = advice.Node{Address: "10.0.0.1" + strings.TrimPrefix(n.Name, "cp-"), Starting: starting,
			Etcdctl: "export ETCDCTL_ENDPOINTS=… ETCDCTL_CACERT=… ETCDCTL_CERT=… ETCDCTL_KEY=…", Dirs: dirs}
	}
	return seen
}

var dirs = map[pivot.SlotName]string{pivot.MemberSlot: "/var/lib/etcd/data", pivot.SeedSlot: "/var/lib/etcd/seed"}

// person does exactly what status says, and tries each of its ways.
type person struct {
	t     *testing.T
	table situations.Table
	// arrived is false for the clusters on the way that is being followed.
	arrived  map[pivot.Cluster]bool
	commands int
	failed   map[string]bool
}

func (p *person) follow(c pivot.Cluster) {
	s := c.Look()
	seen := symptoms(s, c.Later() != c)
	seen.Majority = map[bool]pivot.Tri{true: pivot.Yes, false: pivot.No}[c.Majority()]
	p.arrived[c] = false
	for _, a := range advice.For(s, seen) {
		p.table.Add(a)
		if why := p.act(c, a); why != "" && !p.failed[a.Situation+why[:12]] {
			p.failed[a.Situation+why[:12]] = true
			p.t.Errorf("%s\n%+v\n%s", why, a, s)
		}
	}
	p.arrived[c] = true
}

// act says what is wrong with a piece of advice, "" if nothing.
func (p *person) act(c pivot.Cluster, a advice.Advice) string {
	switch {
	case a.Need == advice.Nothing && c.Unfinished() != "":
		return "all is said to be well, and " + c.Unfinished()
	case a.Situation == "MajorityMissing" && c.Majority():
		return "recover would send the person back"
	case a.Need == advice.Nothing, a.Situation == "MajorityMissing", a.Situation == "ArgsDiffer":
		return ""
	case len(a.Ways[len(a.Ways)-1].Commands) == 0:
		return "no command is told, though network and machines are sound"
	}
	for _, w := range a.Ways {
		to, err := c, error(nil)
		for _, command := range w.Commands {
			p.commands++
			if to, err = to.Run(w.On, command); err != nil {
				return fmt.Sprintf("%v: %s", err, command)
			}
		}
		if arrived, met := p.arrived[to]; !met {
			p.follow(to)
		} else if !arrived && len(w.Commands) > 0 {
			return "this leads in a circle: " + w.Commands[0]
		}
	}
	return ""
}

const page = "../../docs/reference/situations-status.md"

// Whoever does what status says gets to a sound cluster, or to recover where that is the only way. `make sweep`
// begins in every state.
func TestWalkAsTold(t *testing.T) {
	asTold(t, 101).Check(t, page, intro, flag.Lookup("rewrite").Value.String() == "true")
}

func asTold(t *testing.T, oneIn uint32) situations.Table {
	p := &person{t: t, table: situations.Table{}, arrived: map[pivot.Cluster]bool{}, failed: map[string]bool{}}
	for _, c := range pivot.Walked(oneIn) {
		if !p.arrived[c] {
			p.follow(c)
		}
	}
	t.Logf("%d states, %d commands", len(p.arrived), p.commands)
	for _, c := range beyondTheWalk {
		p.table.Add(c.advice())
	}
	table := situations.Table{}
	for _, s := range pivot.Told(t) {
		for _, a := range advice.For(s, symptoms(s, false)) {
			table.Add(a)
		}
	}
	maps.Copy(table, p.table) // the stories have stand-ins for what agents say, and make worse examples
	return table
}

// trouble is something that happens to cp-3 of three sound members.
type trouble struct {
	what, situation string
	need            advice.Need
	happen          func(*pivot.State, *advice.Symptoms, *advice.Node)
}

func (c trouble) advice() advice.Advice {
	s := pivot.State{Want: pivot.Want{Target: pivot.TargetMembers}, ListKnown: true, Founded: true, Leader: 0xa1}
	for i, name := range []string{"cp-1", "cp-2", "cp-3"} {
		id := pivot.MemberID(0xa1 + i)
		s.Want.Nodes = append(s.Want.Nodes, name)
		s.Nodes = append(s.Nodes, pivot.Node{Name: name, Agent: pivot.Answers, SpecCurrent: pivot.Yes,
			Member: pivot.Slot{Class: pivot.Running, Proc: pivot.Serving, ID: id, Assigned: id},
			Seed:   pivot.Slot{Class: pivot.Absent, Proc: pivot.Down}, Proxy: pivot.Proxy{Routed: pivot.Yes}})
		s.Members = append(s.Members, pivot.Member{ID: id, Node: name, Slot: pivot.MemberSlot, Role: pivot.Voter,
			Started: pivot.Yes, Serves: pivot.Yes, AtIndex: pivot.Yes})
	}
	seen := symptoms(s, false)
	n := seen.Nodes["cp-3"]
	c.happen(&s, &seen, &n)
	seen.Nodes["cp-3"] = n
	all := advice.For(s, seen)
	return all[len(all)-1]
}

// down ends the member of cp-3, which its agent starts again.
func down(s *pivot.State, why string) *pivot.Node {
	n := &s.Nodes[2]
	n.Member.Class, n.Member.Proc, n.Member.Kept, n.Member.Ended = pivot.Whole, pivot.Down, true, why
	s.Members[2].Serves = pivot.No
	return n
}

func leaderless(s *pivot.State, seen *advice.Symptoms) {
	s.ListKnown, s.Members, s.Leader, seen.Quorum, seen.Majority = false, nil, 0, false, pivot.Yes
}

type (
	state = *pivot.State
	seen  = *advice.Symptoms
	node  = *advice.Node
)

var beyondTheWalk = []trouble{
	{"it was killed once", "Starting", advice.Wait, func(s state, _ seen, _ node) { down(s, "signal: killed") }},
	{"its port is taken", "NodeUnfit", advice.Act, func(s state, _ seen, _ node) {
		down(s, "PortTaken").Unfit = "10.0.0.13:2380 is held by pid 4711 (nc); end it"
	}},
	{"a file is missing", "ProcessEnds", advice.Act, func(s state, _ seen, _ node) {
		down(s, "open peer.crt: no such file or directory").Member.Failing = true
	}},
	{"kubeadm reset", "CertificatesGone", advice.Act, func(_ state, _ seen, n node) { n.NoCertificates = true }},
	{"etcd was away for long", "ApiserverWaits", advice.Act, func(_ state, _ seen, n node) {
		n.ApiserverWaits = "it runs with --apiserver-restart none"
	}},
	{"kubelet does not run", "KubeletDown", advice.Act, func(s state, _ seen, n node) {
		down(s, "")
		n.NotStarted = "not started: no kubelet runs on this node"
	}},
	{"its disk is full, and its directory is read again and again", "DiskFull", advice.Act,
		func(s state, _ seen, _ node) {
			n := down(s, "exit status 1")
			n.Disk.Known, n.Member.Class, n.Member.Reading = true, pivot.ClassUnknown, true
		}},
	{"the program was removed", "DirectoryUnknown", advice.Act, func(s state, _ seen, _ node) {
		n := down(s, "")
		n.Member.Class, n.Member.Reason = pivot.ClassUnknown, "fork/exec /usr/bin/bootstrap: no such file or directory"
	}},
	{"a bad disk changed a value", "DataDiffers", advice.Act, func(s state, _ seen, _ node) { down(s, "DataDiffers") }},
	{"no majority has said whose", "HashesDiffer", advice.Act, func(s state, _ seen, _ node) {
		down(s, "a3 found data inconsistency with peers")
	}},
	{"nobody reaches it", "CutOff", advice.Act, func(_ state, _ seen, n node) { n.CutOff = true }},
	{"a firewall parts two followers", "PeerUnreachable", advice.Act, func(_ state, y seen, _ node) {
		y.Broken = []string{"cp-2 does not reach cp-3 at 10.0.0.13:2380: no packet comes back"}
	}},
	{"its proxy hangs", "ProxyServes", advice.Act, func(_ state, _ seen, n node) { n.ProxyDown = true }},
	{"the members refuse each other", "NoLeader", advice.Act, func(s state, y seen, _ node) { leaderless(s, y) }},
	{"they have only just started", "Starting", advice.Wait, func(s state, y seen, n node) {
		leaderless(s, y)
		n.Starting = true
	}},
	{"the quota is reached", "AlarmNoSpace", advice.Act, func(_ state, y seen, _ node) {
		y.Alarms = []advice.Alarm{{Type: "NOSPACE", Member: 0xa3}}
		y.Roomier = "4Gi"
	}},
	{"an earlier release took any setting", "HarmfulSettings", advice.Act, func(_ state, y seen, _ node) {
		y.Harmful = map[string]string{
			"max-request-bytes": "max-request-bytes is 1000, but the apiserver writes objects of up to 1.5 MiB"}
	}},
	{"disarming that would clear CORRUPT too", "AlarmCorrupt", advice.Act, func(_ state, y seen, _ node) {
		y.Alarms = []advice.Alarm{{Type: "NOSPACE", Member: 0xa3}, {Type: "CORRUPT", Member: 0xa3}}
	}},
	{"a recovery was killed", "Promised", advice.Act, func(_ state, _ seen, n node) { n.Promised = true }},
	{"a recovery runs", "GrantHeld", advice.Wait, func(s state, _ seen, n node) {
		s.Grant.By, n.Promised = "recover on cp-1, pid 4711", true
	}},
	{"a recovery was killed when its seed served", "ChangeDue", advice.Act, func(s state, y seen, _ node) {
		y.Recovering = true
	}},
	{"the cluster was restored on other machines", "WentOnElsewhere", advice.Act, func(s state, y seen, n node) {
		leaderless(s, y)
		n.Stopped = "…"
	}},
	{"the agents were made anew", "StateLost", advice.Act, func(s state, y seen, _ node) {
		down(s, "")
		leaderless(s, y)
		s.Want = pivot.Want{}
	}},
	{"it has only joined", "NoMember", advice.Nothing, func(s state, _ seen, _ node) {
		s.Want.Nodes, s.Members, s.Nodes[2].Member = s.Want.Nodes[:2], s.Members[:2], s.Nodes[2].Seed
	}},
}

// The planner waits in most of these, and a person must not.
func TestAdviceBeyondTheWalk(t *testing.T) {
	for _, c := range beyondTheWalk {
		if a := c.advice(); a.Situation != c.situation || a.Need != c.need {
			t.Errorf("%s: %+v; want %s, %s", c.what, a, c.situation, c.need)
		}
	}
}
