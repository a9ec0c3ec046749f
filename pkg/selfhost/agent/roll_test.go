//go:build kube

package agent

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	etcdversion "go.etcd.io/etcd/api/v3/version"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/child"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/state"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/member"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	testrig "github.com/etcd-selfhost/etcd-selfhost/test/rig"
)

// table makes node i's table of etcd binaries: built ones by version, and
// scripts that say they are an etcd and end at once when they are to be one.
func (r *rig) table(i int, versions, dying []string) {
	r.t.Helper()
	dir := filepath.Join(filepath.Dir(r.ids[i].StateDir), "etcds")
	r.ids[i].EtcdDir = dir
	for n, v := range versions {
		sub := filepath.Join(dir, []string{"v", ""}[n%2]+v) // both spellings
		r.must(os.MkdirAll(sub, 0o755))
		r.must(os.Symlink(testrig.Etcd(r.t, "v"+v, "etcd"), filepath.Join(sub, "etcd")))
	}
	for _, v := range dying {
		r.must(os.MkdirAll(filepath.Join(dir, v), 0o755))
		script := "#!/bin/sh\nfor a in \"$@\"; do last=$a; done\n[ \"$last\" = --version ] && { echo " +
			"'etcd Version: " + v + "'; exit 0; }\necho 'cannot go on' >&2\nexit 7\n"
		r.must(os.WriteFile(filepath.Join(dir, v, "etcd"), []byte(script), 0o755))
	}
}

// seedOf makes node 0 a seed that runs a version of its table.
func (r *rig) seedOf(version string) {
	r.t.Helper()
	r.seedRuns(version, testrig.Etcd(r.t, "v"+version, "etcd"))
}

func (r *rig) seedRuns(version, binary string) {
	r.t.Helper()
	token, err := member.NewToken(1, rand.Reader)
	r.must(err)
	r.must(Prepare(Initial{Identity: r.ids[0], SeedToken: token, EtcdVersion: version,
		Spec: wire.Spec{Target: wire.TargetSeed, Nodes: r.nodes()[:1], Ports: testPorts, EtcdBinary: binary}}))
}

// asks writes the next spec at node 0, as the driver that holds the grant.
func (r *rig) asks(edit func(*wire.Spec)) {
	r.t.Helper()
	r.renew()
	next := *r.observe(0).Spec
	next.Count++
	next.EtcdBinary = ""
	edit(&next)
	r.must(r.client.Spec(r.t.Context(), r.ids[0].Node.Address, wire.SpecRequest{Act: r.act, Spec: next}))
}

func (r *rig) etcd(t *testing.T) *clientv3.Client {
	t.Helper()
	conf, err := pki.ClientConfig(r.ids[0].PKIDir, pki.RoleEtcdClient)
	r.must(err)
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{"https://" +
		r.ids[0].Node.HostPort(testPorts.SeedClient)}, TLS: conf, DialTimeout: time.Minute})
	r.must(err)
	t.Cleanup(func() { c.Close() })
	return c
}

// settled: the seed serves version, and the agent has forgotten what ran before.
func (r *rig) settled(version string) func(*wire.Observation) bool {
	return func(o *wire.Observation) bool {
		s := o.SlotOf(wire.SlotSeed)
		return serving(wire.SlotSeed)(o) && s.Etcd.Version == version && s.Outdated == "" && !s.CanRollBack &&
			!s.OnTrial
	}
}

// One member through everything a roll may meet: settings, a version up, one
// that dies and is rolled back, etcd's own downgrade, and down.
func TestRoll(t *testing.T) {
	r := newRig(t, 1)
	r.table(0, []string{"3.6.16", "3.7.3"}, []string{"3.7.99"})
	r.seedOf("3.6.16")
	r.start(0)
	ctx, addr := t.Context(), r.ids[0].Node.Address
	o := r.await(0, "seed serves and is recorded",
		func(o *wire.Observation) bool { return serving(wire.SlotSeed)(o) && o.Epoch.ClusterID != 0 })
	s := o.SlotOf(wire.SlotSeed)
	if s.Outdated != "" || s.Etcd.Version != "3.6.16" || s.Etcd.StorageVersion == "" {
		t.Fatalf("%+v %+v", s, s.Etcd)
	}
	id, epoch := s.MemberID, o.Epoch
	r.takeAlone(epoch)
	roll := func() error {
		r.renew()
		return r.client.RollSlot(ctx, addr, wire.SlotRequest{Act: r.act, Slot: wire.SlotSeed, MemberID: id})
	}
	back := func() error {
		r.renew()
		return r.client.RollBackSlot(ctx, addr,
			wire.SlotRequest{Act: r.act, Slot: wire.SlotSeed, MemberID: id, Reason: "it did not come back"})
	}
	seed := func() *wire.SlotStatus { return r.observe(0).SlotOf(wire.SlotSeed) }
	version := "3.6.16"

	t.Run("a setting", func(t *testing.T) {
		r.asks(func(sp *wire.Spec) {
			sp.EtcdVersion, sp.Settings = version,
				wire.Settings{HeartbeatMillis: 150, ElectionMillis: 1500,
					Extra: []string{"--log-level=warn", "--max-txn-ops=300"}}
		})
		if s := seed(); !strings.Contains(s.Outdated, "--heartbeat-interval is etcd's default, the spec wants 150") ||
			!strings.Contains(s.Outdated, "--max-txn-ops is etcd's default, the spec wants 300") {
			t.Errorf("outdated: %q", s.Outdated)
		}
		if o := r.observe(0); len(o.RollUnfit) > 0 {
			t.Errorf("unfit: %q", o.RollUnfit)
		}
		before := seed().Process.PID
		r.must(roll())
		s := r.await(0, "serves with the settings", r.settled(version)).SlotOf(wire.SlotSeed)
		for _, want := range []string{"--heartbeat-interval=150", "--max-txn-ops=300", "--log-level=warn"} {
			if !slices.Contains(s.Process.Args, want) {
				t.Errorf("%s is not in %q", want, s.Process.Args)
			}
		}
		if s.Process.PID == before || s.MemberID != id ||
			slices.ContainsFunc(s.Process.Args,
				func(a string) bool { return strings.HasPrefix(a, "--initial-cluster=") }) {
			t.Errorf("%+v", s.Process)
		}
		r.must(roll())
		if again := seed(); again.Process.PID != s.Process.PID {
			t.Error("rolled a second time to what runs")
		}
		r.refused(back(), "NothingToRollBack")
	})
	t.Run("what cannot be rolled to is refused, and nothing changes", func(t *testing.T) {
		pid := seed().Process.PID
		for _, c := range []struct{ version, extra, want string }{
			{"3.6.15", "", "etcd 3.6.15 is not on this node: there is no " + r.ids[0].EtcdDir +
				"/3.6.15/etcd and no " + r.ids[0].EtcdDir + "/v3.6.15/etcd"},
			{"3.6.16", "--experimental-warning-apply-duration=1s", ""}, // 3.6 knows it
			{"3.7.3", "--experimental-warning-apply-duration=1s",
				"flag provided but not defined: -experimental-warning-apply-duration"},
		} {
			r.asks(func(sp *wire.Spec) {
				sp.EtcdVersion, sp.Settings = c.version, wire.Settings{}
				if c.extra != "" {
					sp.Settings.Extra = []string{c.extra}
				}
			})
			o := r.await(0, "asked", func(o *wire.Observation) bool { return (len(o.RollUnfit) > 0) == (c.want != "") })
			if got := strings.Join(o.RollUnfit, "\n"); !strings.Contains(got, c.want) {
				t.Errorf("%s %s: unfit %q, want %q", c.version, c.extra, got, c.want)
			}
			if c.want != "" {
				r.refused(roll(), "EtcdUnfit")
			}
		}
		next := *r.observe(0).Spec
		for _, bad := range []wire.Spec{{EtcdVersion: "../../bin"},
			{Settings: wire.Settings{Extra: []string{"--force-new-cluster=true"}}},
			{Settings: wire.Settings{Extra: []string{"--heartbeat-interval=1"}}}} {
			next.Count++
			next.EtcdVersion, next.Settings = bad.EtcdVersion, bad.Settings
			r.refused(r.client.Spec(ctx, addr, wire.SpecRequest{Act: r.act, Spec: next}), "BadSettings")
		}
		if s := seed(); s.Process.PID != pid || s.CanRollBack {
			t.Errorf("%+v", s)
		}
	})
	t.Run("a version that dies is rolled back", func(t *testing.T) {
		r.asks(func(sp *wire.Spec) { sp.EtcdVersion, sp.Settings = "3.7.99", wire.Settings{} })
		if s := seed(); s.Outdated == "" || s.CanRollBack {
			t.Errorf("%+v", s)
		}
		r.must(roll())
		s := r.await(0, "it dies", func(o *wire.Observation) bool {
			s := o.SlotOf(wire.SlotSeed)
			return s.CanRollBack && s.Process.Deaths > 1
		}).SlotOf(wire.SlotSeed)
		if !strings.Contains(s.Process.LastExit, "cannot go on") || s.RollFailed != "" {
			t.Errorf("%+v", s)
		}
		r.end(0) // the way back outlives the agent
		r.start(0)
		if !seed().CanRollBack {
			t.Errorf("forgotten by the next agent: %+v", seed())
		}
		r.must(back())
		s = r.await(0, "serves again", serving(wire.SlotSeed)).SlotOf(wire.SlotSeed)
		if s.Etcd.Version != "3.6.16" || !strings.Contains(s.RollFailed, "it did not come back") ||
			!strings.Contains(s.Outdated, "runs etcd 3.6.16, the spec wants 3.7.99") || s.CanRollBack {
			t.Errorf("%+v", s)
		}
		if !slices.Contains(s.Process.Args, "--heartbeat-interval=150") {
			t.Errorf("not with what ran before: %q", s.Process.Args)
		}
		r.refused(back(), "NothingToRollBack")
	})
	t.Run("a minor up, and a changed spec clears the failure", func(t *testing.T) {
		r.asks(func(sp *wire.Spec) { sp.EtcdVersion = "3.7.3" })
		if s := seed(); s.RollFailed != "" || !strings.Contains(s.Outdated, "the spec wants 3.7.3") {
			t.Errorf("%+v", s)
		}
		r.must(errOf(r.etcd(t).Put(ctx, "key", "before")))
		r.must(roll())
		r.await(0, "serves 3.7.3, and the database is its own", func(o *wire.Observation) bool {
			e := o.SlotOf(wire.SlotSeed).Etcd
			return r.settled("3.7.3")(o) && e.StorageVersion == "3.7.0" && e.ClusterVersion == "3.7.0"
		})
		if got, err := r.etcd(t).Get(ctx, "key"); err != nil || len(got.Kvs) != 1 {
			t.Errorf("%v %v", got, err)
		}
	})
	t.Run("down only after etcd's own downgrade", func(t *testing.T) {
		r.asks(func(sp *wire.Spec) { sp.EtcdVersion = "3.6.16" })
		r.refused(roll(), "NotDowngraded")
		down := func(action, version string) error {
			r.renew()
			return r.client.Downgrade(ctx, addr, wire.DowngradeRequest{Act: r.act, Action: action, Version: version})
		}
		r.refused(down(wire.DowngradeEnable, "3.5"), "DowngradeRefused")
		r.must(down(wire.DowngradeEnable, "3.6"))
		r.must(down(wire.DowngradeEnable, "3.6"))
		r.await(0, "enabled", func(o *wire.Observation) bool {
			return strings.HasPrefix(o.SlotOf(wire.SlotSeed).Etcd.DowngradeTarget, "3.6")
		})
		r.must(down(wire.DowngradeCancel, ""))
		r.must(down(wire.DowngradeCancel, ""))
		if s := seed(); s.Etcd.DowngradeTarget != "" {
			t.Errorf("%+v", s.Etcd)
		}
		r.must(down(wire.DowngradeEnable, "3.6"))
		r.await(0, "the database is written for 3.6", func(o *wire.Observation) bool {
			e := o.SlotOf(wire.SlotSeed).Etcd
			return e != nil && e.StorageVersion == "3.6.0"
		})
		r.must(roll())
		// Going up before that would leave the database at 3.6 for good.
		r.await(0, "serves 3.6.16, and etcd has ended its downgrade by itself", func(o *wire.Observation) bool {
			return r.settled("3.6.16")(o) && o.SlotOf(wire.SlotSeed).Etcd.DowngradeTarget == ""
		})
		if got, err := r.etcd(t).Get(ctx, "key"); err != nil || len(got.Kvs) != 1 {
			t.Errorf("%v %v", got, err)
		}
	})
	t.Run("the embedded one stands in for its own version", func(t *testing.T) {
		r.must(os.RemoveAll(filepath.Join(r.ids[0].EtcdDir, "3.7.3")))
		r.asks(func(sp *wire.Spec) { sp.EtcdVersion = etcdversion.Version })
		r.must(roll())
		s := r.await(0, "serves", r.settled(etcdversion.Version)).SlotOf(wire.SlotSeed)
		if !slices.Contains(s.Process.Args, "--max-learners=8") ||
			slices.Contains(child.Args(s.Process.PID), "--etcd-binary") {
			t.Errorf("%q", child.Args(s.Process.PID))
		}
	})
	t.Run("a whole directory just starts, whatever the spec asks for (I9)", func(t *testing.T) {
		r.await(0, "the database is 3.7's", func(o *wire.Observation) bool {
			e := o.SlotOf(wire.SlotSeed).Etcd
			return e != nil && e.StorageVersion == "3.7.0"
		})
		stopped := func() {
			r.renew()
			r.must(r.client.Stop(ctx, addr, wire.SlotRequest{Act: r.act, Slot: wire.SlotSeed, MemberID: id,
				Reason: "test"}))
			r.await(0, "down", down(wire.SlotSeed))
		}
		start := func() error {
			r.renew()
			return r.client.Start(ctx, addr, wire.StartRequest{Act: r.act, Slot: wire.SlotSeed,
				ClusterID: epoch.ClusterID, MemberID: id})
		}
		before := seed().Process.Args
		// One that is not on this node, and one that does not open what 3.7 wrote.
		for _, wanted := range []string{"3.7.98", "3.6.16"} {
			r.asks(func(sp *wire.Spec) {
				sp.EtcdVersion, sp.Settings.HeartbeatMillis, sp.Settings.ElectionMillis = wanted, 170, 1700
			})
			stopped()
			r.must(start())
			o := r.await(0, "serves as before", serving(wire.SlotSeed))
			s := o.SlotOf(wire.SlotSeed)
			if s.Etcd.Version != etcdversion.Version ||
				!(state.Run{Args: s.Process.Args}).Same(state.Run{Args: before}) {
				t.Errorf("it runs etcd %s with %q, before with %q", s.Etcd.Version, s.Process.Args, before)
			}
			if want := "runs etcd " + etcdversion.Version + ", the spec wants " +
				wanted; !strings.Contains(s.Outdated, want) {
				t.Errorf("outdated %q, want %q", s.Outdated, want)
			}
		}
		if got := strings.Join(r.observe(0).RollUnfit, "; "); got != "" {
			t.Errorf("a downgrade is etcd's own matter, and not: %q", got)
		}
		r.asks(func(sp *wire.Spec) { sp.EtcdVersion = "3.7.3" })
		stopped()
		r.must(start())
		r.await(0, "serves with the settings", r.settled("3.7.3"))
	})
}

// Field case U3: no roll and no start skips a minor; the node says so before.
func TestMinorSkipped(t *testing.T) {
	r := newRig(t, 1)
	r.table(0, []string{"3.5.35"}, nil)
	binary := filepath.Join(t.TempDir(), "etcd")
	r.must(os.Symlink(testrig.Etcd(t, "v3.5.35", "etcd"), binary))
	r.seedRuns("3.5.35", binary)
	r.start(0)
	ctx, addr := t.Context(), r.ids[0].Node.Address
	o := r.await(0, "seed serves and is recorded", func(o *wire.Observation) bool {
		e := o.SlotOf(wire.SlotSeed).Etcd
		return serving(wire.SlotSeed)(o) && o.Epoch.ClusterID != 0 && e.ClusterVersion == "3.5.0"
	})
	id := o.Epoch.SeedID
	r.takeAlone(o.Epoch)
	r.asks(func(sp *wire.Spec) { sp.EtcdVersion = etcdversion.Version })
	req := wire.SlotRequest{Act: r.act, Slot: wire.SlotSeed, MemberID: id, Reason: "test"}
	o = r.await(0, "unfit", func(o *wire.Observation) bool { return len(o.RollUnfit) > 0 })
	if got := strings.Join(o.RollUnfit, "; "); !strings.Contains(got, "more than one minor away") ||
		!strings.Contains(got, "3.5.35") {
		t.Errorf("unfit: %q", got)
	}
	r.refused(r.client.RollSlot(ctx, addr, req), "EtcdUnfit")
	start := wire.StartRequest{Slot: wire.SlotSeed, ClusterID: o.Epoch.ClusterID, MemberID: id}
	stopped := func() {
		r.renew()
		req.Act = r.act
		r.must(r.client.Stop(ctx, addr, req))
		r.await(0, "down", down(wire.SlotSeed))
		start.Act = r.act
	}
	stopped()
	r.must(r.client.Start(ctx, addr, start)) // I9, with what ran before
	o = r.await(0, "serves as before", serving(wire.SlotSeed))
	if s := o.SlotOf(wire.SlotSeed); s.Etcd.Version != "3.5.35" || !strings.Contains(s.Outdated, "runs etcd 3.5.35") {
		t.Errorf("%+v", s)
	}

	// Where that etcd has gone as well, nothing can run.
	stopped()
	r.must(os.Remove(binary))
	r.refused(r.client.Start(ctx, addr, start), "EtcdUnfit")
	r.asks(func(sp *wire.Spec) { sp.EtcdVersion = "3.6.15" })
	o = r.await(0, "unfit to start", func(o *wire.Observation) bool { return len(o.SeedUnfit) > 0 && len(o.Unfit) > 0 })
	if !strings.Contains(strings.Join(o.Unfit, "; "), "etcd 3.6.15 is not on this node") {
		t.Errorf("unfit: %q", o.Unfit)
	}
	start.Act = r.act
	r.refused(r.client.Start(ctx, addr, start), "EtcdUnfit")
}
