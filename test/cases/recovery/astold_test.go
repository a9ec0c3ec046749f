//go:build cases || sweep

package recovery

import (
	"net"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/test/rig"
)

// firstDays go wrong between the first start and three members, and on the way back.
func (p *person) firstDays() {
	rig.Must(p.t, p.Prepare(p.ctx))
	p.whileOff(0, "mkdir -p data/seed && echo notes >data/seed/notes.txt")
	p.status("SeedDirectory", "mv ").do()
	p.well(1)
	p.acked(p.ctx, 0, wire.SlotSeed, "/first")

	p.stray("--learner")
	p.status("ForeignMember", "unpivot --forget-learner").do()
	p.joined()
	rig.Must(p.t, p.AwaitAgents(p.ctx, p.Nodes...))

	p.interrupted(wire.TargetMembers, pivot.MoveLeader)
	p.whileOff(0, "rm -r data/seed")
	p.status("SeedDirectory", "member remove").do()
	p.status("ChangeDue", "bootstrap pivot").do()
	p.well(3)

	p.interrupted(wire.TargetSeed, pivot.WriteSpec)
	p.whileOff(2, "rm -r data/data && mkdir -p data/data/lost+found")
	p.status("PartDirectory", "mv ").do()
	p.status("ChangeDue", "bootstrap unpivot").do()
	p.well(1)

	p.stray()
	p.status("UnstartedVoter", "--despite-quorum").then("RecoveryReady", "--yes").do()
	p.well(3)
}

// joined: a node without a member sees the cluster if its proxy does. If not, it says that it knows nothing.
func (p *person) joined() {
	rig.Must(p.t, p.Join(p.Nodes[1])) // the lab's bundles have no targets for the proxy
	rig.Must(p.t, p.Join(p.Nodes[2]))
	p.checks(1, 3, "This node has joined and has no member")
	p.whileOff(1, "cp ../cp-1/state/targets.json state/")
	p.hears(p.on(1, "status"), "NoMember", "cp-2=")
}

// oneNode has one trouble after the other, while a majority serves.
func (p *person) oneNode() {
	p.loss = lossOn(p.t, p.Start())
	p.agentsDown()
	p.alarms()
	p.harmfulSetting()

	rig.Must(p.t, p.Nodes[2].Kill("all"))
	hog, err := net.Listen("tcp", p.Nodes[2].Ref.HostPort(2380))
	rig.Must(p.t, err)
	defer hog.Close()
	p.hears(p.on(0, "recover"), "QuorumNotLost", "cp-3").then("NodeSilent", "systemctl").do()
	p.status("NodeUnfit", hog.Addr().String())
	if r := p.shell(p.on(0, "status --wait --timeout 8s")); r.Code != 1 || !strings.Contains(r.Stderr, "has to act") {
		p.t.Errorf("a wait for what does not pass: %s", r)
	}
	hog.Close()
	p.status("Starting", "--wait").do()

	p.stray("--learner")
	p.status("ForeignMember", "pivot --forget-learner").do()
	p.stray()
	p.status("ForeignMember", "member remove").do()
	p.well(3)
	p.directories()

	rig.Must(p.t, p.Nodes[2].Kill("all"))
	gone := p.status("NodeSilent", "--remove cp-3 --lost cp-3")
	gone.do()
	gone.do() // as after an interrupt
	p.well(2)
	p.startAgents(p.ctx, 2)
	p.hears(p.on(2, "status"), "ChangeDue", "bootstrap pivot").do()
	p.hears(p.on(2, "status"), "NoMember", "cp-3=").do()
	p.well(3)
}

// agentsDown: etcd is whole, whichever agents restart.
func (p *person) agentsDown() {
	p.leads(p.ctx, 1)
	rig.Must(p.t, p.Nodes[1].Kill("agent"))
	p.checks(0, 1, "quorum held 2/3")
	rig.Must(p.t, p.Nodes[2].Kill("agent"))
	p.checks(0, 1, "quorum held: etcd confirms it")
	p.hears(p.on(0, "recover"+twoLost), "DeclaredAnswers", "").
		then("QuorumUnknown", "start the agent")
	rig.Must(p.t, p.Nodes[0].Kill("agent"))
	p.checks(0, 3, "no agent answers")
	p.startAgents(p.ctx, 0)
	p.status("NodeSilent", "On cp-2").do()
	p.status("NodeSilent", "On cp-3").do()
	p.well(3)
}

func (p *person) alarms() {
	id := p.Led(p.ctx).State.MemberOn("cp-2", pivot.MemberSlot).ID
	set := func(action pb.AlarmRequest_AlarmAction, alarm pb.AlarmType) {
		_, err := pb.NewMaintenanceClient(p.Client(0, p.Nodes[0].Ref.HostPort(2379)).ActiveConnection()).Alarm(p.ctx,
			&pb.AlarmRequest{Action: action, MemberID: uint64(id), Alarm: alarm})
		rig.Must(p.t, err)
	}
	set(pb.AlarmRequest_ACTIVATE, pb.AlarmType_NOSPACE)
	p.checks(0, 1, "etcd raised NOSPACE for member "+id.String()+" on cp-2")
	if r := p.shell(p.on(0, "pivot")); !strings.Contains(r.Stderr, "NOSPACE") {
		p.t.Errorf("pivot is content: %s", r)
	}
	p.status("AlarmNoSpace", "disarm").do()
	p.well(3)
	set(pb.AlarmRequest_ACTIVATE, pb.AlarmType_NOSPACE)
	p.status("AlarmNoSpace", "--quota-bytes 4Gi").do()
	p.well(3)
	set(pb.AlarmRequest_ACTIVATE, pb.AlarmType_CORRUPT)
	if r := p.status("AlarmCorrupt", "cp-2").do(); strings.Count(r.Stdout, ":2379") != 3 {
		p.t.Errorf("not every member's hash: %s", r)
	}
	set(pb.AlarmRequest_DEACTIVATE, pb.AlarmType_CORRUPT)
	p.well(3)
}

// harmfulSetting has reached one member, as under a release that took any value.
func (p *person) harmfulSetting() {
	const arg = "--max-request-bytes=1000"
	p.driving(nil, func(d *driver.Driver) error {
		return d.Store(p.ctx, "test", func(s *wire.Spec) { s.Settings.Extra = []string{arg} })
	})
	if r := p.shell(p.on(0, "pivot")); r.Code != 3 || !strings.Contains(r.Stderr, "max-request-bytes") {
		p.t.Errorf("the agents do not refuse it: %s", r)
	}
	p.whileOff(2, `sed -i 's/"--logger=zap"/"`+arg+`", &/' state/slots.json`)
	p.status("HarmfulSettings", "--unset max-request-bytes").do()
	p.well(3)
	_, err := p.Client(2, p.Nodes[2].Ref.HostPort(2379)).Put(p.ctx, "/large", strings.Repeat("x", 2000))
	rig.Must(p.t, err)
}

func (p *person) directories() {
	_, err := p.Client(2).Put(p.ctx, "/canary", "as it was written")
	rig.Must(p.t, err)
	p.Eventually(slow, "the database to have it", func() (bool, string) {
		r := p.shell("grep -q 'as it was written' " + p.Nodes[2].DataDir() + "/data/member/snap/db && sleep 1")
		return r.Code == 0, r.String()
	})
	p.whileOff(2, "LC_ALL=C sed -i 's/as it was written/as the disk likes/g' data/data/member/snap/db")
	p.status("DataDiffers", "--remove cp-3").do()
	p.well(3)
	for _, c := range []struct{ situation, happens string }{
		{"ForeignDirectory", "rm -r data/data && mkdir -p data/data/lost+found"},
		{"DirectoryUnknown", "rm -r data/data && ln -s data data/data"},
	} {
		p.whileOff(2, c.happens)
		p.status(c.situation, "mv ").do()
		p.status("ChangeDue", "RemoveMember cp-3/member").do()
		p.well(3)
	}
	rig.Must(p.t, p.Nodes[2].Kill("all"))
	mount(p.t, p.Nodes[2]) // a new disk, which proves nothing about the old one
	p.startAgents(p.ctx, 2)
	p.status("LostDirectory", "--lost cp-3").do()
	p.well(3)
}

// majority is lost in one way after the other.
func (p *person) majority() {
	p.loss = lossOn(p.t, p.Start())
	old := p.snapshot(0, "last night.db")
	p.acked(p.ctx, 0, wire.SlotMember, "/after-the-snapshot")
	from := "recover --from 'snapshot:" + old + "'"
	p.hears(p.on(0, from), "QuorumNotLost", "--despite-quorum").then("RecoveryReady", "--accept-loss")

	p.tooEarly()
	p.checks(0, 2, "no quorum")
	best := p.status("MajorityMissing", "").then("QuorumUnknown", "--declare-lost").then("RecoveryReady", "--yes")
	for _, astray := range [][3]string{
		{"recover --from cp-2", "QuorumUnknown", "--declare-lost"},
		{"recover --from cp-2" + twoLost, "NoSource", ""},
		{"recover --declare-lost cp-1" + twoLost, "DeclaredAnswers", ""},
		{from + twoLost, "RecoveryReady", "The best copy is cp-1/member"},
	} {
		p.hears(p.on(0, astray[0]), astray[1], astray[2]).then("RecoveryReady", best.Commands[0])
	}
	p.hears(p.on(0, "recover --despite-quorum"), "RecoveryGrants", "--declare-lost").then("RecoveryReady", "--yes")
	if r := p.shell(p.on(0, "recover --yes --from cp-2"+twoLost)); r.Code != 3 || strings.Contains(r.Stderr,
		"snapshot") {
		p.t.Errorf("a backup is told, though cp-1 has all data: %s", r)
	}
	best.do()
	p.well(1)
	p.startAgents(p.ctx, 1, 2)
	p.wholeAgain(p.ctx, 0)

	p.remember(p.ctx, 0)
	file := p.snapshot(0, "today.db")
	p.off(0, 1, 2)
	for i := range p.Nodes {
		p.whileOff(i, "rm -rf data/data data/attic")
	}
	plan := p.status("MajorityMissing", "").then("NoSource", "snapshot:FILE")
	plan.Commands[0] = strings.Replace(plan.Commands[0], "FILE", file, 1)
	plan.then("RecoveryReady", "--yes").do()
	p.well(3)

	for _, n := range p.Nodes {
		p.forget(n)
	}
	p.startAgents(p.ctx, 0, 1, 2)
	p.status("StateLost", "").then("StateLost", "--yes").do()
	p.well(3)
}

const twoLost = " --declare-lost cp-2 --declare-lost cp-3"

// tooEarly switches two nodes off, and declares them lost in the second in which the third still has a leader.
func (p *person) tooEarly() {
	p.Eventually(slow, "a plan that is quicker than the election timeout", func() (bool, string) {
		rig.Must(p.t, p.Nodes[0].Signal("member", syscall.SIGSTOP))
		p.off(1, 2)
		rig.Must(p.t, p.Nodes[0].Signal("member", syscall.SIGCONT))
		way, said := p.asks(p.on(0, "recover"+twoLost), "LeaderSeen", "")
		if said == "" {
			way.then("MajorityMissing", "")
			return true, ""
		}
		p.startAgents(p.ctx, 1, 2)
		p.well(3)
		return false, said
	})
}

func (p *person) off(nodes ...int) {
	for _, i := range nodes {
		rig.Must(p.t, p.Nodes[i].Kill("all"))
	}
}

// twoMinds are about what somebody else has begun.
func (p *person) twoMinds() {
	p.loss = lossOn(p.t, p.Start())
	recovers := func(req driver.LossRequest) func(*driver.Driver) error {
		return func(d *driver.Driver) error { _, err := d.Recover(p.ctx, req); return err }
	}
	p.driving(stopAfter(pivot.PromiseEpoch), recovers(driver.LossRequest{Despite: true, AcceptLoss: true}))
	p.status("Promised", "").then("Promised", "--yes").do()
	p.well(3)

	var waits []told
	time.Sleep(1500 * time.Millisecond) // agents note what they saw once a second
	p.LoseDirectory(p.Nodes[1], p.Nodes[2])
	p.lostAt(0)
	p.driving(func(s pivot.Step) error {
		if s.Kind == pivot.PromiseEpoch && waits == nil {
			waits = []told{p.status("GrantHeld", ""), p.hears(p.on(0, "recover"), "GrantHeld", "")}
		}
		return nil
	}, recovers(driver.LossRequest{AcceptLoss: true}))
	p.status("ChangeDue", "pivot --nodes").do()
	for _, w := range waits {
		w.do()
	}
	p.well(3)

	p.unnamed("To keep").do()
	p.well(3)
	p.unnamed("To remove").do()
	p.well(2)

	for i, other := range []string{"cp-2", "cp-1"} { // each recovers alone
		p.off(0, 1, 2)
		p.startAgents(p.ctx, i)
		p.hears(p.on(i, "recover --declare-lost "+other), "RecoveryReady", "--yes").do()
	}
	p.startAgents(p.ctx, 0)
	p.status("EpochConflict", "").then("EpochConflict", "--from cp-1").then("RecoveryReady", "--yes").do()
	p.well(2)
}

// unnamed takes cp-3 out of the stored spec by hand.
func (p *person) unnamed(way string) told {
	for i, n := range p.Nodes {
		rig.Must(p.t, n.Kill("agent"))
		var spec wire.Spec
		file := filepath.Join(n.StateDir(), wire.FileSpec)
		rig.Must(p.t, durable.ReadJSON(file, wire.V, &spec))
		spec.Nodes = spec.Nodes[:2]
		rig.Must(p.t, durable.WriteJSON(file, spec))
		p.startAgents(p.ctx, i)
	}
	return p.hears(p.on(2, "status"), "MemberNotNamed", way)
}
