//go:build e2e

package main

import (
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/systemd"
)

// TestRunbooksOnHosts types in the runbooks that need no Kubernetes. cp-1 is behind a web proxy, cp-3 dials
// from a second address, and cp-4 is a cluster of its own.
func TestRunbooksOnHosts(t *testing.T) {
	if testing.Short() {
		t.Skip("the short form is one host")
	}
	w := world(t)
	four := []*node{bring(t, w, 1), bring(t, w, 2), bring(t, w, 3), bring(t, w, 4)}
	all := four[:3]
	all[0].put("../../bin/e2e/etcdctl", "/usr/local/bin")
	asked := behindWebProxy(t, w, all[0])
	follow(t, "install-by-hand", four, installByHand)
	archiveAsksWebProxy(all[0], asked)
	secondAddress(t, all)
	follow(t, "foreign-data", four, foreignData)
	follow(t, "archive-behind", four[3:], archiveBehind)
	must(t, four[3].Scrap())
	follow(t, "reading-status", all, readingStatus)
	follow(t, "power-cycled", all, powerCycled)
	follow(t, "disk-full", all, quotaReached)
	follow(t, "unpivot", all, unpivot)
	follow(t, "pivot-interrupted", all, pivotInterrupted)
	follow(t, "attic-and-journal", all, atticAndJournal)
	follow(t, "node-silent", all, nodeSilent)
	follow(t, "certificates-expired", all, certificatesExpired)
	follow(t, "member-corrupt", all, memberCorrupt)
	follow(t, "quorum-lost", all, quorumLost)
	follow(t, "wrong-node-declared-lost", all, wrongNodeDeclaredLost)
	follow(t, "all-disks-lost", all, allDisksLost)
	follow(t, "node-reinstalled", all, nodeReinstalled)
	t.Run("kubeadm", func(t *testing.T) { resetWithoutOperator(readPage(t, "kubeadm", all...)) })
	follow(t, "addresses-changed", all, addressesChanged)
}

// whole waits for three members that serve.
func (p *page) whole() {
	p.t.Helper()
	p.cp(1).statusSays("quorum held 3/3", "next: nothing")
}

func installByHand(p *page) {
	p.leaveOut("make build", "hosts have no source")
	p.leaveOut("--install-operator", "TestKubeadmRunbooks does it")
	p.on(1, "bootstrap init")
	p.cp(1).settled()
	p.on(1, "token create")
	p.instead = []string{"abc123.", ""}
	p.on(3, "bootstrap join")
	p.on(1, "pki bundle")
	p.cp(1).carry("/root/cp-2.bundle.json", p.cp(2))
	p.enter(2, "bootstrap install --bundle cp-2.bundle.json")
	p.on(1, "pivot --nodes")
	p.whole()

	own := p.cp(4)
	own.run("bootstrap", "init", "--no-install", "--runtime=process", "--seed-runtime=process", "--node-name=prod-1",
		"--address="+own.Address())
	unit := p.found(`(?s)(\[Unit\].*WantedBy=\S+\n)`, p.text)
	must(p.t, own.Write("etc/systemd/system/"+systemd.UnitAgent, []byte(unit), 0o644))
	p.on(4, "enable --now")
	own.settled()
}

func foreignData(p *page) {
	prod := p.cp(4)
	prod.run("bootstrap", "pivot", "--nodes=prod-1="+prod.Address())
	prod.sh("mkdir -p /backup/prod; bootstrap archive set file:///backup/prod; " +
		"bootstrap snapshot save /backup/prod.db")
	prod.says([]string{"restores", "revision"}, "bootstrap", "archive", "status")
	id := p.found(`cluster\s+([0-9a-f]{8,16})`, prod.run("bootstrap", "status"))
	cut(p.t, "an orderly reboot", prod) // so that the archive is copied at rest
	prod.carry("/backup", p.cp(1))
	prod.power()
	p.instead = []string{"URL", "file:///backup/prod", "64fb61f15854adb4", id}
	p.on(1, "--cluster", "nothing was changed")
}

func archiveBehind(p *page) {
	p.cp(1).statusSays("LogShipped True")
	p.inline(1, "bootstrap archive check")
	p.inline(1, "bootstrap archive status")
	p.inline(1, "bootstrap archive list")
	p.on(1, "archive unset")
}

func readingStatus(p *page) {
	p.instead = []string{"DIR", "/" + pkiDir}
	for line := range strings.Lines(p.block("--watch")) {
		if strings.Contains(line, "--watch") {
			must(p.t, p.beside(1, line, "quorum held")(true))
		} else {
			p.enter(1, line, "cp-3")
		}
	}
	p.cp(1).run("bootstrap", "status", "--wait")
	p.on(1, "--check")
}

func powerCycled(p *page) {
	cut(p.t, "a pulled plug", p.all...)
	powerAll(p.t, p.all...)
	for n := range p.all {
		p.on(n+1, "systemctl start")
	}
	p.look(1, "bootstrap recover", "quorum held 3/3", "next: nothing", "nothing to recover")
}

// alarm raises one, as etcd itself would.
func (x *node) alarm(kind pb.AlarmType) {
	x.t.Helper()
	ctx := x.t.Context()
	s, err := toEtcd(ctx, x)
	must(x.t, err)
	defer s.close()
	must(x.t, s.put(ctx, 0)) // a revision that is not compacted
	c := s.(*etcdStore).c
	list, err := c.MemberList(ctx)
	must(x.t, err)
	_, err = pb.NewMaintenanceClient(c.ActiveConnection()).Alarm(ctx,
		&pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: list.Members[0].ID, Alarm: kind})
	must(x.t, err)
}

func quotaReached(p *page) {
	p.cp(1).alarm(pb.AlarmType_NOSPACE)
	p.look(1, "bootstrap status", "NOSPACE")
	p.enter(1, p.block("export")+"\n"+p.block("alarm disarm"))
	p.whole()
	p.leaveOut("settings --quota-bytes", "the later stories share these members; TestAsTold runs it")
	p.leaveOut("settings --unset", "no member here has that setting; TestAsTold runs it")
	p.on(1, "attic prune")
}

func unpivot(p *page) {
	p.on(1, "bootstrap unpivot")
	p.cp(1).statusSays("next: nothing; the seed serves")
	p.on(1, "bootstrap pivot")
	p.whole()
}

func pivotInterrupted(p *page) {
	p.cp(1).run("bootstrap", "unpivot", "--to=cp-1")
	p.t.Log(p.beside(1, p.block("bootstrap pivot"), "StartMember")(true))
	p.on(1, "bootstrap journal", "by: pivot on cp-1")
	p.on(1, "bootstrap pivot")
	p.whole()
}

func atticAndJournal(p *page) {
	p.on(1, "--last 500", "RemoveMember")
	p.on(1, "sed ", "RetireDirectory")
	p.on(1, "attic list", "-seed-")
	p.on(1, "attic prune")
	p.on(1, "--yes")
	if left := p.cp(1).run("ls", "/var/lib/etcd/attic"); strings.Contains(left, "-seed-") {
		p.t.Errorf("still in the attic: %s", left)
	}
}

func nodeSilent(p *page) {
	p.cp(3).run("systemctl", "stop", systemd.UnitAgent)
	p.look(1, "bootstrap status", "silent", "connection refused")
	p.on(3, "systemctl restart")
	p.whole()
	cut(p.t, "a pulled plug", p.cp(3))
	p.look(1, "bootstrap status", "quorum held 2/3")
	p.on(1, "--lost cp-3")
	p.cp(1).statusSays("quorum held 2/2")
	p.cp(3).power()
	p.enter(1, "bootstrap pivot --nodes "+nodes(p.all...))
	p.whole()
}

func certificatesExpired(p *page) {
	age(p.t, filepath.Join(p.cp(1).Root(), pkiDir), filepath.Join(p.cp(2).Root(), pkiDir))
	p.look(1, "bootstrap status", "is not valid now")
	p.on(1, "pki renew$", "renewed: server, peer")
	p.on(1, "pki bundle")
	p.cp(1).carry("/root/cp-2.bundle.json", p.cp(2))
	p.on(2, "renew --bundle", "renewed: ")
	p.look(1, "bootstrap status", "quorum held 3/3", "next: nothing")
}

func nodeReinstalled(p *page) {
	before := voters(p.t, p.cp(1))
	p.cp(2).sh("bootstrap uninstall --stop-etcd; find /var/lib/etcd-selfhost /etc/kubernetes -mindepth 1 -delete")
	join := p.found(`(bootstrap join .*)`, p.inline(1, "bootstrap token create"))
	p.enter(2, p.found(`(bootstrap pivot .*)`, p.enter(2, join, "taken over the data")))
	p.whole()
	if after := voters(p.t, p.cp(1)); after != before {
		p.t.Errorf("the members were %s, and are %s", before, after)
	}
}

// resetWithoutOperator deletes what `kubeadm reset` does, on the host that dials from a second address.
func resetWithoutOperator(p *page) {
	p.cp(3).sh("find /var/lib/etcd /etc/kubernetes/pki -mindepth 1 -delete")
	p.cp(1).statusSays("CertificatesGone")
	p.enter(3, p.enter(1, "bootstrap token create --print-join-command"), "had lost: ca server")
	p.cp(1).statusSays("ChangeDue")
	p.on(1, "bootstrap pivot", "RemoveMember")
	p.whole()
}

func addressesChanged(p *page) {
	p.cp(3).sh("ip route replace 10.10.0.0/24 dev eth0 src " + p.cp(3).Address())
	moved(p.t, p.all...)
	for n := range p.all {
		p.on(n+1, "systemctl stop")
	}
	p.on(1, "--dry-run", "nothing was changed")
	p.on(1, "--node-name cp-2")
	for n := 2; n <= 3; n++ {
		file := "/root/" + p.cp(n).Name() + ".bundle.json"
		p.cp(1).carry(file, p.cp(n))
		p.on(n, "--bundle "+file)
	}
	for n := range p.all {
		p.on(n+1, "systemctl start")
	}
	p.look(1, "bootstrap status", "quorum held 3/3", "next: nothing")

	moved(p.t, p.cp(3))
	p.on(1, "--moved")
	p.cp(1).carry("/root/cp-3.bundle.json", p.cp(3))
	p.on(3, "systemctl stop")
	p.on(3, "--nodes cp-3=")
	p.on(3, "systemctl start")
	p.on(1, "bootstrap pivot", "UpdateMember")
	p.whole()
}
