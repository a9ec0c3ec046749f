//go:build cases || sweep

package seedbuildcases

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/test/walfile"
)

// supported are those of which seeds are made.
var supported = []string{"v3.6.16", "v3.7.3"}

func each(t *testing.T, f func(*testing.T, string)) {
	for _, v := range supported {
		t.Run(v, func(t *testing.T) { f(t, v) })
	}
}

// Power is cut under 32 writers and two of three disks are gone: of the one
// whose log reaches farthest, nothing acknowledged is lost (Q1, Q2, Q3). Then
// with its own removal as last entry, and with its last record torn.
func TestSurvivorUnderLoad(t *testing.T) {
	each(t, func(t *testing.T, version string) {
		c := newCluster(t, version)
		c.three()
		stop := c.load(32, c.members...)
		awaitWrites(c.members[0], 3000)
		c.killAll()
		acked := stop()
		from := c.newest()
		ev := inspect(t, from.dir)
		if ev.Class != wire.ClassWhole || len(ev.Members.Voters) != 3 || ev.MemberName != from.name ||
			ev.KeptTail.To != ev.LastEntry.Index {
			t.Errorf("evidence: %+v", ev)
		}
		whole, torn := copyOf(t, from.dir), copyOf(t, from.dir)

		walfile.Append(t, from.dir, raftpb.EntryConfChange, walfile.Removal)
		seed, r := c.build(from.dir)
		if r.Last != ev.LastEntry.Index+1 || len(r.Replaced) == 0 {
			t.Errorf("last %d, emptied %+v", r.Last, r.Replaced)
		}
		seed.holds(acked, nil)

		seed, r = c.build("datadir:" + whole)
		if r.Last != ev.LastEntry.Index || r.Old.MemberID != ev.MemberID || r.New.ClusterID == ev.ClusterID {
			t.Errorf("report: %+v", r)
		}
		seed.holds(acked, nil)

		walfile.Tear(t, torn)
		if _, r = c.build(torn); r.Last+1 != ev.LastEntry.Index && r.Last != ev.LastEntry.Index || !r.Evidence.Torn {
			t.Errorf("torn: last %d of %d, %+v", r.Last, ev.LastEntry.Index, r.Evidence)
		}
	})
}

func copyOf(t *testing.T, dir string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "data")
	if err := os.CopyFS(to, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return to
}

// A learner's directory is as good as its log (Q6).
func TestLearnerAsSource(t *testing.T) {
	each(t, func(t *testing.T, version string) {
		c := newCluster(t, version)
		c.three()
		voters := c.members
		learner := c.add("cp-4")
		voters[0].await("to take a learner", func(ctx context.Context, cl *clientv3.Client) (bool, string) {
			r, err := cl.MemberAddAsLearner(ctx, []string{learner.peer()})
			return err == nil || r != nil, fmt.Sprint(err)
		})
		learner.start("existing", append(voters[:3:3], learner)...)
		stop := c.load(32, voters...)
		awaitWrites(voters[0], 2000)
		acked := stop()
		var want uint64
		voters[0].await("to say how far it is", func(ctx context.Context, cl *clientv3.Client) (bool, string) {
			r, err := cl.Status(ctx, voters[0].client())
			if err == nil {
				want = r.RaftIndex
			}
			return err == nil, fmt.Sprint(err)
		})
		learner.await("to have everything", func(ctx context.Context, cl *clientv3.Client) (bool, string) {
			r, err := cl.Status(ctx, learner.client())
			return err == nil && r.RaftIndex >= want, fmt.Sprintf("%+v %v", r, err)
		})
		c.killAll()
		if ev := inspect(t, learner.dir); len(ev.Members.Learners)+len(ev.Members.Changes) == 0 {
			t.Errorf("no learner: %+v", ev.Members)
		}
		seed, _ := c.build(learner.dir)
		seed.holds(acked, nil)
	})
}

// A leader that was cut off with proposals nobody else had falls back and takes
// a raft snapshot; its log then holds stale entries above it, which no cluster
// ever committed.
func TestStaleEntriesAboveASnapshot(t *testing.T) {
	each(t, func(t *testing.T, version string) {
		catchup := "--snapshot-catchup-entries=5"
		c := newCluster(t, version, "--snapshot-count=10", catchup, "--election-timeout=4000",
			"--heartbeat-interval=200")
		c.three()
		odd := c.members[2]
		lead(c, odd)
		for _, m := range c.members[:2] { // not paused: their sockets would keep what is sent
			m.signal(syscall.SIGKILL)
			_ = m.cmd.Wait()
		}
		stale := proposeInVain(odd, 200)
		odd.signal(syscall.SIGKILL)
		_ = odd.cmd.Wait()
		before := inspect(t, odd.dir)
		for _, m := range c.members[:2] {
			m.start("existing", c.members[:3]...)
		}
		var acked []string
		write := func(to *member, n int) {
			for range n {
				key := fmt.Sprintf("k/%d", len(acked))
				to.await("to write", func(ctx context.Context, cl *clientv3.Client) (bool, string) {
					_, err := cl.Put(ctx, key, "v")
					return err == nil, fmt.Sprint(err)
				})
				acked = append(acked, key)
			}
		}
		write(c.members[0], 40)
		odd.start("existing", c.members[:3]...)
		odd.await("to catch up", func(ctx context.Context, cl *clientv3.Client) (bool, string) {
			r, err := cl.Get(ctx, acked[len(acked)-1], clientv3.WithSerializable())
			return err == nil && r.Count == 1, fmt.Sprint(err)
		})
		write(c.members[0], 3)
		odd.await("to have the last ones", func(ctx context.Context, cl *clientv3.Client) (bool, string) {
			r, err := cl.Get(ctx, acked[len(acked)-1], clientv3.WithSerializable())
			return err == nil && r.Count == 1, fmt.Sprint(err)
		})
		c.killAll()
		ev := inspect(t, odd.dir)
		if ev.LastEntry.Index >= before.LastEntry.Index || ev.Snapshot.Index == 0 {
			t.Fatalf("no stale entries above a snapshot: before %+v, after %+v, snapshot %+v", before.LastEntry,
				ev.LastEntry, ev.Snapshot)
		}
		seed, _ := c.build(odd.dir)
		seed.holds(acked, stale)
	})
}

// lead moves leadership to m.
func lead(c *cluster, m *member) {
	c.t.Helper()
	m.await("to lead", func(ctx context.Context, cl *clientv3.Client) (bool, string) {
		r, err := cl.Status(ctx, m.client())
		if err != nil || r.Leader == r.Header.MemberId {
			return err == nil, fmt.Sprint(err)
		}
		for _, other := range c.members {
			if s, err := cl.Status(ctx, other.client()); err == nil && s.Header.MemberId == r.Leader {
				_, err := other.open().MoveLeader(ctx, r.Header.MemberId)
				return false, fmt.Sprint(err)
			}
		}
		return false, "nobody leads"
	})
}

// proposeInVain has a leader without followers append n entries.
func proposeInVain(m *member, n int) (keys []string) {
	ctx, cancel := context.WithTimeout(context.Background(), 1500*time.Millisecond)
	defer cancel()
	cl := m.open()
	var wg sync.WaitGroup
	for i := range n {
		key := fmt.Sprintf("stale/%d", i)
		keys = append(keys, key)
		wg.Add(1)
		go func() { defer wg.Done(); _, _ = cl.Put(ctx, key, "v") }()
	}
	wg.Wait()
	return keys
}

// Data of etcd 3.5 is tried.
func TestEtcd35(t *testing.T) {
	c := newCluster(t, "v3.5.35")
	c.three()
	stop := c.load(8, c.members...)
	awaitWrites(c.members[0], 500)
	c.killAll()
	acked := stop()
	from := c.newest()
	seed, _ := c.build(from.dir)
	seed.holds(acked, nil)
}
