// Package rig gives tests a lab: real agents, proxies and etcds of the built
// binary on loopback addresses of their own, cleaned up after the test.
package rig

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/lab"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Root is the repository's root.
func Root() string {
	dir, err := os.Getwd()
	for err == nil {
		if _, err := os.Stat(filepath.Join(dir, "test", "rig", "rig.go")); err == nil {
			return dir
		}
		up := filepath.Dir(dir)
		if up == dir {
			break
		}
		dir = up
	}
	panic(fmt.Sprintf("no checkout of this repository at or above %s (%v): run its tests in it", dir, err))
}

// built gives the path of a binary of this tree, which it makes once per test process.
func built(target string) func(testing.TB) string {
	once := sync.OnceValues(func() ([]byte, error) {
		return exec.Command("make", "-C", Root(), target).CombinedOutput()
	})
	return func(t testing.TB) string {
		t.Helper()
		if out, err := once(); err != nil {
			t.Fatalf("make %s: %v\n%s", target, err, out)
		}
		return filepath.Join(Root(), target)
	}
}

// Binary is the path of the bootstrap binary of this tree.
var Binary = built("bin/bootstrap")

// Etcd is the path of a real etcd's binary ("etcd", "etcdctl", "etcdutl"),
// built on first need.
func Etcd(t testing.TB, version, name string) string {
	t.Helper()
	cmd := exec.Command(filepath.Join(Root(), "test", "kube", "ensure"), "etcd", version, name)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", cmd, err)
	}
	return filepath.Join(strings.TrimSpace(string(out)), name)
}

// KubeAPIServer is the path of a real kube-apiserver, built on first need.
func KubeAPIServer(t testing.TB) string {
	t.Helper()
	cmd := exec.Command(filepath.Join(Root(), "test", "kube", "ensure"), "kube")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", cmd, err)
	}
	return filepath.Join(strings.TrimSpace(string(out)), "kube-apiserver")
}

// Lab is a lab of a test.
type Lab struct {
	*lab.Lab
	t testing.TB
}

// In makes what fails from now on fail the subtest t, until that ends.
func (l *Lab) In(t testing.TB) {
	whole := l.t
	l.t = t
	t.Cleanup(func() { l.t = whole })
}

// New makes a lab of n nodes; nothing runs yet.
func New(t testing.TB, n int, flags ...string) *Lab { return newLab(t, n, "", flags) }

func newLab(t testing.TB, n int, etcdDir string, flags []string) *Lab {
	t.Helper()
	l, err := lab.New(lab.Options{Dir: t.TempDir(), Binary: Binary(t), Nodes: n, Flags: flags, EtcdDir: etcdDir,
		Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Errorf("clean up: %v", err)
		}
		if t.Failed() {
			dump(t, l)
		}
	})
	return &Lab{Lab: l, t: t}
}

// dump logs the ends of every log of a failed test.
func dump(t testing.TB, l *lab.Lab) {
	for _, n := range l.Nodes {
		logs, _ := filepath.Glob(filepath.Join(n.StateDir(), "logs", "*.log"))
		for _, f := range append([]string{filepath.Join(n.Dir, "agent.log")}, logs...) {
			b, err := os.ReadFile(f)
			if err != nil || len(b) == 0 {
				continue
			}
			if len(b) > 3000 {
				b = b[len(b)-3000:]
			}
			rel, _ := filepath.Rel(l.Dir, f)
			t.Logf("--- end of %s\n%s", rel, b)
		}
	}
}

// UpWith is Up with a table of etcd binaries, each built on first need.
func UpWith(t testing.TB, n int, versions ...string) *Lab {
	t.Helper()
	table := ""
	for _, v := range versions {
		table = filepath.Dir(filepath.Dir(Etcd(t, v, "etcd")))
	}
	return up(t, newLab(t, n, table, nil))
}

// Up makes a lab whose seed serves and whose agents all answer.
func Up(t testing.TB, n int, flags ...string) *Lab {
	t.Helper()
	return up(t, New(t, n, flags...))
}

func up(t testing.TB, l *Lab) *Lab {
	t.Helper()
	return l.Start()
}

// Start makes the seed serve and all agents answer.
func (l *Lab) Start() *Lab {
	t := l.t
	t.Helper()
	ctx := Context(t, 60*time.Second)
	Must(t, l.Init(ctx))
	for _, node := range l.Nodes[1:] {
		Must(t, l.Join(node))
	}
	Must(t, l.AwaitSeed(ctx))
	Must(t, l.AwaitAgents(ctx, l.Nodes...))
	return l
}

// LoseDirectory ends the nodes' members and takes their directories away, while the
// agents that would start them again are down, and starts those again. All are down
// before the first comes back, so that no driver mends one in between. It returns
// where the first one's directory lies, on the same filesystem.
func (l *Lab) LoseDirectory(nodes ...*lab.Node) (aside string) {
	l.t.Helper()
	for _, n := range nodes {
		Must(l.t, n.Kill("agent"))
		Must(l.t, n.Kill("member"))
	}
	for _, n := range slices.Backward(nodes) {
		aside = filepath.Join(n.DataDir(), fmt.Sprintf("lost-%d", time.Now().UnixNano()))
		Must(l.t, os.Rename(n.Identity().SlotDir(wire.SlotMember), aside))
	}
	for _, n := range nodes {
		Must(l.t, n.StartAgent())
	}
	return aside
}

// Context ends with the test or after d.
func Context(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// Must fails the test on an error.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Ran is how a run of the binary ended.
type Ran struct {
	Code           int
	Stdout, Stderr string
}

func (r Ran) String() string {
	return fmt.Sprintf("exit code %d\n%s%s", r.Code, r.Stdout, r.Stderr)
}

// Run runs the binary to its end.
func (l *Lab) Run(args ...string) Ran {
	l.t.Helper()
	return RunBinary(l.t, l.Binary, args...)
}

// RunBinary runs any binary to its end, five minutes at most.
func RunBinary(t testing.TB, bin string, args ...string) Ran {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, bin, args...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	r := Ran{Stdout: out.String(), Stderr: errs.String()}
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit):
		r.Code = exit.ExitCode()
	case err != nil:
		t.Fatalf("%s: %v", cmd, err)
	}
	return r
}

// NodesFlag is --nodes for the first n nodes.
func (l *Lab) NodesFlag(n int) string {
	var rows []string
	for _, node := range l.Nodes[:n] {
		rows = append(rows, node.Name+"="+node.Ref.Address)
	}
	return "--nodes=" + strings.Join(rows, ",")
}

// PivotArgs are the words of `bootstrap pivot` from node i over all nodes.
func (l *Lab) PivotArgs(i int, more ...string) []string {
	return append([]string{"pivot", "--state-dir", l.Nodes[i].StateDir(), "--log-level", "warn",
		l.NodesFlag(len(l.Nodes))}, more...)
}

// Look asks all agents once, with the identity of a node whose state directory no driver
// uses in that moment: an agent that recovers is one.
func (l *Lab) Look(ctx context.Context) *driver.View {
	l.t.Helper()
	for end := time.Now().Add(10 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		for _, n := range l.Nodes {
			d, release, err := n.Driver("test", driver.Config{Nodes: l.Refs()})
			if err != nil {
				if time.Now().After(end) {
					l.t.Fatal(err)
				}
				continue
			}
			defer release()
			v, err := d.Look(ctx)
			Must(l.t, err)
			return v
		}
	}
}

// LookFrom asks all agents once, with the driver's identity of node i.
func (l *Lab) LookFrom(ctx context.Context, i int) *driver.View {
	l.t.Helper()
	d, release, err := l.Nodes[i].Driver("test", driver.Config{Nodes: l.Refs()})
	Must(l.t, err)
	defer release()
	v, err := d.Look(ctx)
	Must(l.t, err)
	return v
}

// Client connects through node i's proxy, or to endpoints.
func (l *Lab) Client(i int, endpoints ...string) *clientv3.Client {
	l.t.Helper()
	c, err := l.Nodes[i].Client(endpoints...)
	Must(l.t, err)
	l.t.Cleanup(func() { c.Close() })
	return c
}

// Eventually polls until ok says so, or fails after d with what was last said.
func (l *Lab) Eventually(d time.Duration, what string, ok func() (bool, string)) {
	l.t.Helper()
	end := time.Now().Add(d)
	for {
		done, found := ok()
		if done {
			return
		}
		if time.Now().After(end) {
			l.t.Fatalf("waited %s for %s; last found: %s", d, what, found)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// CheckPivoted asserts the end state of a pivot: one voter per node, all
// serving, no seed in list, slot or targets, equal hashes, one attic entry.
func (l *Lab) CheckPivoted(ctx context.Context) {
	l.t.Helper()
	l.CheckMembers(ctx)
	for i, n := range l.Nodes {
		attic, _ := filepath.Glob(filepath.Join(n.DataDir(), "attic", "*-seed-*[0-9a-f]"))
		if want := map[bool]int{true: 1}[i == 0]; len(attic) != want {
			l.t.Errorf("%s: %d seeds in the attic, want %d", n.Name, len(attic), want)
		}
	}
}

// Led looks until a leader says who the members are: one look of a busy machine may
// miss its answer, and an unknown list is no empty one.
func (l *Lab) Led(ctx context.Context) *driver.View {
	l.t.Helper()
	return l.ledAnd(ctx, func(*driver.View) string { return "" })
}

// ledAnd looks until a leader says who the members are and nothing is missing.
func (l *Lab) ledAnd(ctx context.Context, missing func(v *driver.View) string) (v *driver.View) {
	l.t.Helper()
	l.Eventually(time.Minute, "a leader's list of members", func() (bool, string) {
		v = l.Look(ctx)
		if len(v.Members) == 0 {
			return false, "no leader says who the members are"
		}
		m := missing(v)
		return m == "", m
	})
	return v
}

// silent names a node whose agent did not answer that look, or does not know yet what
// is in a slot, if there is one.
func (l *Lab) silent(v *driver.View) string {
	for _, n := range l.Nodes {
		nv := v.Node(n.Name)
		if nv == nil || nv.Obs == nil {
			return n.Name + " is silent"
		}
		for _, slot := range []wire.Slot{wire.SlotSeed, wire.SlotMember} {
			if sl := nv.Obs.SlotOf(slot); sl.Reading {
				return fmt.Sprintf("%s: %s", n.Name, sl.Reason)
			}
		}
	}
	return ""
}

// allServe looks until a member serves on each node: after a power cut a majority
// takes writes before the last one is up.
func (l *Lab) allServe(ctx context.Context) *driver.View {
	l.t.Helper()
	return l.ledAnd(ctx, func(v *driver.View) string {
		if m := l.silent(v); m != "" {
			return m
		}
		for _, n := range l.Nodes {
			if sl := v.Node(n.Name).Obs.SlotOf(wire.SlotMember); sl.Process.State != wire.ProcServing {
				return fmt.Sprintf("the member of %s is %s; %s", n.Name, sl.Process.State, sl.Reason)
			}
		}
		return ""
	})
}

// Vacant: nothing was ever written there. An etcd that is killed in its first moments
// leaves a directory behind, without a log.
func Vacant(sl *wire.SlotStatus) bool {
	return sl.Class == wire.ClassAbsent || sl.Class == wire.ClassEmpty
}

// CheckMembers is CheckPivoted wherever seeds were before.
func (l *Lab) CheckMembers(ctx context.Context) {
	l.t.Helper()
	v := l.allServe(ctx)
	if len(v.Members) != len(l.Nodes) {
		l.t.Fatalf("%d members, want one on each of %d nodes: %+v", len(v.Members), len(l.Nodes), v.Members)
	}
	for _, m := range v.Members {
		if m.Learner || m.Name == "" {
			l.t.Errorf("member %s %q: learner=%t", m.ID, m.Name, m.Learner)
		}
	}
	var endpoints []string
	for _, n := range l.Nodes {
		obs := v.Node(n.Name).Obs
		if sl := obs.SlotOf(wire.SlotSeed); !Vacant(sl) {
			l.t.Errorf("%s: the seed's slot is %s", n.Name, sl.Class)
		}
		if p := obs.Proxy; p == nil || len(p.Targets) != len(l.Nodes) {
			l.t.Errorf("%s: proxy %+v", n.Name, p)
		}
		for _, tomb := range obs.Tombstones {
			if tomb.Phase == wire.TombIntended {
				l.t.Errorf("%s: tombstone of %s is still %s", n.Name, tomb.MemberID, tomb.Phase)
			}
		}
		endpoints = append(endpoints, n.Ref.HostPort(2379))
	}
	equal, words, err := l.Nodes[0].HashKV(ctx, endpoints)
	Must(l.t, err)
	if !equal {
		l.t.Errorf("hashes differ: %s", words)
	}
}

// CheckUnpivoted asserts the end state of an unpivot: the seed on that node is
// the only member and target, every member's slot is empty, no removal is left
// half decided.
func (l *Lab) CheckUnpivoted(ctx context.Context, node string) {
	l.t.Helper()
	v := l.ledAnd(ctx, l.silent)
	if len(v.Members) != 1 || v.Members[0].Learner {
		l.t.Fatalf("the seed is to be the only member: %+v", v.Members)
	}
	for _, n := range l.Nodes {
		obs := v.Node(n.Name).Obs
		seed, member := obs.SlotOf(wire.SlotSeed), obs.SlotOf(wire.SlotMember)
		if serves := seed.Process.State == wire.ProcServing; serves != (n.Name == node) {
			l.t.Errorf("%s: its seed slot is %s, %s", n.Name, seed.Class, seed.Process.State)
		}
		if !Vacant(member) || member.Wanted {
			l.t.Errorf("%s: its member slot is %s, wanted %t", n.Name, member.Class, member.Wanted)
		}
		if p := obs.Proxy; p == nil || len(p.Targets) != 1 || p.Targets[0].MemberID != v.Members[0].ID ||
			!p.Targets[0].Admitted {
			l.t.Errorf("%s: proxy %+v", n.Name, p)
		}
		for _, tomb := range obs.Tombstones {
			if tomb.Phase == wire.TombIntended {
				l.t.Errorf("%s: tombstone of %s is still %s", n.Name, tomb.MemberID, tomb.Phase)
			}
		}
	}
}
