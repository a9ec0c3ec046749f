//go:build cases || sweep

package cases

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/lab"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/proxy"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/test/lan"
	"github.com/etcd-selfhost/etcd-selfhost/test/rig"
)

func onLAN(t *testing.T, flags ...string) (context.Context, *rig.Lab, []*lan.Host) {
	l := rig.New(t, 3, flags...)
	return rig.Context(t, 4*time.Minute), l, must(lan.New(l.Lab))
}

// pivotHosts returns the hosts of the two followers.
func pivotHosts(ctx context.Context, t *testing.T, l *rig.Lab, hosts []*lan.Host) (a, b *lan.Host) {
	t.Helper()
	if r := l.Run(l.PivotArgs(0)...); r.Code != 0 {
		t.Fatal(r)
	}
	v := l.Led(ctx)
	leader, _ := v.SlotOfMember(v.Leader)
	rest := slices.DeleteFunc(slices.Clone(hosts), func(h *lan.Host) bool { return h.Name == leader.Ref.Name })
	return rest[0], rest[1]
}

// ownTarget waits until a node's proxy says something of that node's member.
func ownTarget(ctx context.Context, l *rig.Lab, n *lab.Node, what string, is func(wire.ProxyTargetStatus) bool) {
	l.Eventually(40*time.Second, what, func() (bool, string) {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		st, err := proxy.Client{Sock: n.Identity().State(wire.FileProxySock)}.Status(ctx)
		return err == nil && slices.ContainsFunc(st.Targets, func(t wire.ProxyTargetStatus) bool {
			return t.Node == n.Name && is(t)
		}), fmt.Sprint(st, err)
	})
}

func admitted(t wire.ProxyTargetStatus) bool { return t.Admitted }

// whyPassedOver asks about a node as the operator does before it chooses one.
func whyPassedOver(ctx context.Context, t *testing.T, l *rig.Lab, i int) string {
	v, n := l.Led(ctx), l.Nodes[i]
	d, done, err := l.Nodes[0].Driver("test", driver.Config{})
	rig.Must(t, err)
	defer done()
	return d.WhyUnfit(ctx, v, d.Find(ctx, n.Name, []string{n.Ref.Address}))
}

// No member is registered behind a firewall, of whichever kind. One that comes later is named before it matters,
// and clients leave a member that cannot answer its leader.
func TestFirewalls(t *testing.T) {
	t.Parallel()
	if !rig.OwnNetwork(t) {
		return
	}
	ctx, l, hosts := onLAN(t)
	rig.Must(t, lan.Start(ctx, l.Lab, hosts))
	for rule, says := range map[string]string{
		"INPUT -p tcp --dport 2380 -j DROP":                 "cp-1 does not reach cp-3 at 10.65.0.13:2380: no packet",
		"INPUT -s 10.65.0.12 -p tcp --dport 2380 -j REJECT": "cp-2 does not reach cp-3 at 10.65.0.13:2380",
		"OUTPUT -p tcp --dport 12380 -j REJECT":             "cp-3 does not reach cp-1 at 10.65.0.11:12380",
	} {
		rig.Must(t, hosts[2].Firewall(rule))
		if r := l.Run(l.PivotArgs(0, "--dry-run")...); r.Code != 3 || !strings.Contains(r.Stderr, says) {
			t.Errorf("%s: the dry run: %s", rule, r)
		}
		pivotRefused(ctx, t, l, "PeerUnreachable", says)
		statusSays(t, l, "somebody has to act PeerUnreachable", says)
		if why := whyPassedOver(ctx, t, l, 2); strings.Contains(says, "cp-1") && !strings.Contains(why, says) {
			t.Errorf("%s: an operator would hear %q of cp-3", rule, why)
		}
		rig.Must(t, hosts[2].Mend())
	}
	a, b := pivotHosts(ctx, t, l, hosts)

	rig.Must(t, a.Firewall("INPUT -s "+b.V4+" -j DROP"))
	statusSays(t, l, "quorum held 3/3", "PeersReach False "+a.Name+" does not reach "+b.Name,
		"PeersReach False "+b.Name+" does not reach "+a.Name, "somebody has to act")
	rig.Must(t, a.Mend())

	// It still hears its leader, over a connection that it made before, and calls itself healthy.
	w := must(lab.StartPacedWriters(ctx, a.Node, 1, "/load", 50*time.Millisecond))
	defer w.Stop()
	ownTarget(ctx, l, a.Node, "a client", func(t wire.ProxyTargetStatus) bool { return t.Connections > 0 })
	rig.Must(t, a.Firewall("OUTPUT -o eth0 -p tcp --dport 2380 --tcp-flags PSH PSH -j DROP"))
	rig.Must(t, a.Firewall("INPUT -i eth0 -p tcp --dport 2380 -j DROP"))
	ownTarget(ctx, l, a.Node, "the client to leave", func(t wire.ProxyTargetStatus) bool {
		return strings.HasPrefix(t.Verdict, "cut off") && t.Connections == 0
	})
	rig.Must(t, a.AwaitWritable(ctx))
	statusSays(t, l, "quorum held 2/3", a.Name+" voter cut-off", "CutOff: The member of "+a.Name)
	rig.Must(t, a.Mend())
	ownTarget(ctx, l, a.Node, "the member to be used again", admitted)
	statusSays(t, l, "quorum held 3/3", "next: nothing")
	w.Stop()
	noneLost(ctx, t, l, w)
}

func TestCutOfEmbeddedEtcd(t *testing.T) { cut(t) }

func TestCutOfStockEtcd(t *testing.T) { cut(t, "--etcd-binary", rig.Etcd(t, "v3.5.35", "etcd")) }

// cut: no peer connection outlasts a cut, so none can wait for TCP's next retransmission afterwards. Left to
// itself, the kernel would keep them for a quarter of an hour.
func cut(t *testing.T, flags ...string) {
	t.Parallel()
	if !rig.OwnNetwork(t) {
		return
	}
	ctx, l, hosts := onLAN(t, flags...)
	rig.Must(t, lan.Start(ctx, l.Lab, hosts))
	a, _ := pivotHosts(ctx, t, l, hosts)
	none := func() (bool, string) {
		err := a.Sh("! ss -Htno state established '( sport 2380 or dport 2380 ) and not dst " + a.V4 + "' | grep .")
		return err == nil, fmt.Sprint(err)
	}
	if is, _ := none(); is {
		t.Fatal("no peer connection is seen before the cut")
	}
	rig.Must(t, a.Cut())
	l.Eventually(40*time.Second, "the peer connections to end", none)
	for _, log := range []string{a.Dir + "/agent.log", a.StateDir() + "/logs/member.log"} {
		if strings.Contains(string(must(os.ReadFile(log))), "to find its peers") {
			t.Errorf("%s says that some socket has no timeout", log)
		}
	}
	writeMuch(ctx, t, l) // so the embedded etcd gets a snapshot, and no entry after it
	rig.Must(t, a.Mend())
	statusSays(t, l, "quorum held 3/3", "next: nothing")
	c := l.Client(0, a.Ref.HostPort(2379))
	l.Eventually(40*time.Second, "the member to take writes", func() (bool, string) {
		_, err := c.Put(ctx, "/back", "")
		return err == nil, fmt.Sprint(err)
	})
}

func TestSecondAddressIPv4(t *testing.T) {
	secondAddress(t, func(h *lan.Host) string { return h.V4 },
		"ip addr add 10.65.0.5%[1]d/24 dev eth0; ip route change 10.65.0.0/24 dev eth0 src 10.65.0.5%[1]d",
		"--etcd-binary", rig.Etcd(t, "v3.5.35", "etcd"))
}

func TestSecondAddressIPv6(t *testing.T) {
	secondAddress(t, func(h *lan.Host) string { return h.V6 },
		"ip addr add fd65::5%[1]d/64 dev eth0 nodad; ip route add fd65::/112 dev eth0 src fd65::5%[1]d")
}

// secondAddress: hosts with both families, and names as companies give them, begin to connect from addresses that
// no certificate has. Running members follow, and so do restarted ones. A node behind a NAT stays outside.
func secondAddress(t *testing.T, address func(*lan.Host) string, route string, flags ...string) {
	t.Parallel()
	if !rig.OwnNetwork(t) {
		return
	}
	ctx, l, hosts := onLAN(t, flags...)
	for _, h := range hosts {
		h.Name += ".rack-1.example.com"
		h.Ref.Name, h.Ref.Address = h.Name, address(h)
	}
	rig.Must(t, lan.Start(ctx, l.Lab, hosts))
	a, _ := pivotHosts(ctx, t, l, hosts)
	if a.Ref.Address == a.V4 {
		rig.Must(t, a.Sh("ip addr add 10.65.0.99/24 dev eth0"))
		rig.Must(t, a.Firewall("POSTROUTING -t nat -o eth0 -p tcp --syn --dport 2380 -j SNAT --to 10.65.0.99"))
		statusSays(t, l, a.Name+" does not reach", "NAT")
		rig.Must(t, a.Sh("iptables -t nat -F"))
	}
	for i, h := range hosts {
		rig.Must(t, h.Sh(fmt.Sprintf(route, i)))
	}
	statusSays(t, l, "quorum held 3/3", "next: nothing")
	rig.Must(t, l.PowerOff())
	for _, h := range hosts {
		rig.Must(t, h.Do(h.StartAgent))
	}
	statusSays(t, l, "quorum held 3/3", "next: nothing")

	// A company's CA may have put names into every certificate. Then a person is told before a restart.
	for _, end := range []string{".crt", ".key"} {
		rig.Must(t, os.WriteFile(a.PKIDir()+"/healthcheck-client"+end, must(os.ReadFile(a.PKIDir()+"/peer"+end)), 0o600))
	}
	statusSays(t, l, "PeersReach False "+a.Name, "which its peer certificate does not have")
}

// The agent replaces a proxy that stands still. A client of the node's own etcd notices nothing, and the new proxy
// is in charge of its connection.
func TestProxyThatHangs(t *testing.T) {
	t.Parallel()
	l := rig.Up(t, 1)
	ctx, n := rig.Context(t, 2*time.Minute), l.Nodes[0]
	w := must(lab.StartPacedWriters(ctx, n, 1, "/load", 10*time.Millisecond))
	defer w.Stop()
	l.Eventually(30*time.Second, "writes", func() (bool, string) { ok, _, _ := w.Counts(); return ok > 10, "" })
	connected := func(t wire.ProxyTargetStatus) bool { return t.Connections == 1 }
	ownTarget(ctx, l, n, "one client", connected)
	clients := func() []string {
		r := rig.RunBinary(t, "ss", "-Htn", "state", "established", "dst", n.Ref.Proxy()+":2379")
		return strings.Fields(r.Stdout)[2:] // without the queues
	}
	lock := n.Identity().State(wire.FileProxyLock)
	before, old := clients(), must(datadir.HolderPID(lock))
	rig.Must(t, n.Signal("proxy", syscall.SIGSTOP))
	l.Eventually(40*time.Second, "another proxy", func() (bool, string) {
		pid, err := datadir.HolderPID(lock)
		return pid != 0 && pid != old, fmt.Sprint(pid, err)
	})
	ownTarget(ctx, l, n, "it to have the client", connected)
	if _, failed, errs := w.Counts(); failed > 0 || !slices.Equal(clients(), before) {
		t.Errorf("the client's connection was %v and is %v; errors: %v", before, clients(), errs)
	}
	writes(ctx, t, l, 0)
}

// writeMuch writes more than etcd keeps of its log, and returns the revision.
func writeMuch(ctx context.Context, t *testing.T, l *rig.Lab) int64 {
	c := l.Client(0)
	var wg sync.WaitGroup
	for range 50 {
		wg.Go(func() {
			for range 120 {
				if _, err := c.Put(ctx, "/old", ""); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	return must(c.Get(ctx, "/old")).Header.Revision
}

// A learner receives the database when its driver has died, and nobody writes. It serves all the same, and the
// revision stays.
func TestLearnerOfAQuietCluster(t *testing.T) {
	l := rig.Up(t, 1)
	ctx := rig.Context(t, 3*time.Minute)
	before := writeMuch(ctx, t, l)
	d, release, err := l.Nodes[0].Driver("test", driver.Config{AfterStep: func(s pivot.Step) error {
		if s.Kind == pivot.StartMember {
			return driver.ErrStopped
		}
		return nil
	}})
	rig.Must(t, err)
	_, err = d.Run(ctx, wire.Spec{Nodes: l.Refs(), Target: wire.TargetMembers}, nil)
	release()
	if err != driver.ErrStopped {
		t.Fatal(err)
	}
	serving(ctx, t, l, l.Nodes[0], wire.SlotMember)
	if now := must(l.Client(0).Get(ctx, "/old")).Header.Revision; now != before {
		t.Errorf("revision %d, it was %d", now, before)
	}
}
