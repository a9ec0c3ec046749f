package seedbuild_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/seedbuild"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/test/walfile"
)

// killed is a directory whose etcd was killed under load, and what it acknowledged.
var killed struct {
	once  sync.Once
	dir   string
	acked []string
}

// copyOfKilled is a private copy of it.
func copyOfKilled(t *testing.T) (dir string, acked []string) {
	t.Helper()
	killed.once.Do(func() { killed.dir, killed.acked = fixture(t, (*node).kill) })
	return copyOf(t, killed.dir), killed.acked
}

// stopped is the same of one that ended well: everything is in its database.
var stopped struct {
	once  sync.Once
	dir   string
	acked []string
}

func copyOfStopped(t *testing.T) (dir string, acked []string) {
	t.Helper()
	stopped.once.Do(func() { stopped.dir, stopped.acked = fixture(t, (*node).stop) })
	return copyOf(t, stopped.dir), stopped.acked
}

func fixture(t *testing.T, end func(*node)) (dir string, acked []string) {
	t.Helper()
	root, err := os.MkdirTemp("", "seedbuild-")
	if err != nil {
		t.Fatal(err)
	}
	made = append(made, root)
	old := newNode(t, "cp-1", filepath.Join(root, "data"))
	old.start(old.entry(), "new")
	stop := writers(old, 8)
	time.Sleep(500 * time.Millisecond)
	old.decided() // else its data is of no minor, and any etcd may open it
	end(old)
	return old.dir, stop()
}

func copyOf(t *testing.T, from string) string {
	t.Helper()
	if from == "" {
		t.Skip("its fixture could not be made; see the first test that uses it")
	}
	dir := filepath.Join(t.TempDir(), "data")
	if err := os.CopyFS(dir, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// made is removed when all tests are over.
var made []string

func editDB(t *testing.T, dir string, f func(backend.Backend)) {
	t.Helper()
	be := backend.NewDefaultBackend(zap.NewNop(), filepath.Join(dir, "member", "snap", "db"))
	f(be)
	if err := be.Close(); err != nil {
		t.Fatal(err)
	}
}

func alarm(id uint64, kind pb.AlarmType) func(*testing.T, string) {
	return func(t *testing.T, dir string) {
		editDB(t, dir, func(be backend.Backend) {
			a := schema.NewAlarmBackend(zap.NewNop(), be)
			a.CreateAlarmBucket()
			a.MustPutAlarm(&pb.AlarmMember{MemberID: id, Alarm: kind})
		})
	}
}

func appendEntry(kind raftpb.EntryType, data func(self uint64) []byte) func(*testing.T, string) {
	return func(t *testing.T, dir string) { walfile.Append(t, dir, kind, data) }
}

func marshal(m proto.Message) []byte { b, _ := proto.Marshal(m); return b }

func corrupt(t *testing.T, dir string) {
	t.Helper()
	f, err := os.OpenFile(filepath.Join(dir, "member", "snap", "db"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	const page = 4096
	for at := int64(3 * page); at < st.Size(); at += 2 * page {
		if _, err := f.WriteAt([]byte(strings.Repeat("\xa5", 64)), at); err != nil {
			t.Fatal(err)
		}
	}
}

func flipLogByte(t *testing.T, dir string) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(dir, "member", "wal", "*.wal"))
	f, err := os.OpenFile(files[0], os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	text, err := io.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	// In a key half way through what was written: how much that is depends on the
	// machine, and what lies between entries is not all checked.
	half := len(bytes.TrimRight(text, "\x00")) / 2
	at := half + bytes.Index(text[half:], []byte("k/"))
	if at < half {
		t.Fatal("the log holds no key in its second half")
	}
	if _, err := f.WriteAt([]byte{text[at] ^ 0x40}, int64(at)); err != nil {
		t.Fatal(err)
	}
}

func markRemoved(t *testing.T, dir string) {
	ev, err := datadir.Inspect(t.Context(), dir, datadir.InspectOptions{})
	if err != nil {
		t.Fatal(err)
	}
	editDB(t, dir, func(be backend.Backend) {
		tx := be.BatchTx()
		tx.LockOutsideApply()
		tx.UnsafePut(schema.MembersRemoved, []byte(ev.MemberID.String()), []byte("removed"))
		tx.Unlock()
	})
}

func authOn(t *testing.T, dir string) {
	editDB(t, dir, func(be backend.Backend) {
		tx := be.BatchTx()
		tx.LockOutsideApply()
		for _, b := range []backend.Bucket{schema.Auth, schema.AuthUsers, schema.AuthRoles} {
			tx.UnsafeCreateBucket(b)
		}
		tx.UnsafePut(schema.Auth, schema.AuthEnabledKeyName, []byte{1})
		tx.Unlock()
	})
}

// Each condition of a source: built, with everything acknowledged, or refused
// by name; and the source is as it was.
func TestConditions(t *testing.T) {
	const other = 0xabcdef
	_, _ = copyOfKilled(t)
	_, _ = copyOfStopped(t) // both are made before the cases run side by side
	for _, c := range []struct {
		name    string
		change  func(*testing.T, string)
		opts    func(*seedbuild.Options)
		refused string
		check   func(*testing.T, seedbuild.Report)
	}{
		{name: "NOSPACE, disproved", change: alarm(other, pb.AlarmType_NOSPACE), check: clears(1)},
		{name: "NOSPACE, true", change: alarm(other, pb.AlarmType_NOSPACE), opts: func(o *seedbuild.Options) {
			o.QuotaBytes = 16 << 10
		}, refused: seedbuild.RefusedNoSpace},
		{name: "larger than the quota", opts: func(o *seedbuild.Options) {
			o.QuotaBytes = 16 << 10
		}, refused: seedbuild.RefusedQuota},
		{name: "CORRUPT, of another member", change: alarm(other, pb.AlarmType_CORRUPT),
			refused: seedbuild.RefusedAlarm},
		{name: "CORRUPT, of nobody named", change: alarm(0, pb.AlarmType_CORRUPT), refused: seedbuild.RefusedAlarm},
		{name: "CORRUPT, accepted", change: alarm(0, pb.AlarmType_CORRUPT), opts: func(o *seedbuild.Options) {
			o.AcceptCorrupt = true
		}, check: clears(1)},
		{name: "own removal in the tail", change: appendEntry(raftpb.EntryConfChange, walfile.Removal),
			check: replaces("ConfChangeRemoveNode")},
		{name: "attributes of a member in the tail", change: appendEntry(raftpb.EntryNormal, attributes),
			check: replaces("attributes of member")},
		{name: "torn tail", change: walfile.Tear, check: func(t *testing.T, r seedbuild.Report) {
			if !strings.Contains(r.Kept.EndedBecause, "cut off") {
				t.Errorf("kept: %+v", r.Kept)
			}
		}},
		{name: "pages of the database damaged", change: corrupt, refused: seedbuild.RefusedCorrupt},
		{name: "log damaged in the middle", change: flipLogByte, refused: seedbuild.RefusedPart},
		{name: "removed member", change: markRemoved, refused: seedbuild.RefusedRemoved},
		{name: "removed member, accepted", change: markRemoved, opts: func(o *seedbuild.Options) {
			o.AcceptLoss = true
		}},
		{name: "auth without root", change: authOn, refused: seedbuild.RefusedAuth},
		{name: "auth with a root that is none", change: authOn, opts: func(o *seedbuild.Options) {
			o.RootUser = "nobody"
		}, refused: seedbuild.RefusedAuth},
		{name: "another identity on record", opts: func(o *seedbuild.Options) {
			o.Recorded = seedbuild.Identity{ClusterID: 1, MemberID: 2}
		}, refused: seedbuild.RefusedIdentity},
		{name: "etcd of another minor", opts: func(o *seedbuild.Options) {
			o.EtcdBinary, o.EtcdVersion = "/bin/true", "3.6.16"
		}, refused: seedbuild.RefusedVersion},
		{name: "no log", change: func(t *testing.T, dir string) {
			mustDo(t, os.RemoveAll(filepath.Join(dir, "member", "wal")))
		}, refused: seedbuild.RefusedPart},
		{name: "empty", change: func(t *testing.T, dir string) {
			mustDo(t, os.RemoveAll(filepath.Join(dir, "member")))
		}, refused: seedbuild.RefusedNotData},
		{name: "database lost, log from its first entry", change: func(t *testing.T, dir string) {
			mustDo(t, os.Remove(filepath.Join(dir, "member", "snap", "db")))
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dir, acked := copyOfKilled(t)
			if strings.HasPrefix(c.name, "NOSPACE") || strings.HasPrefix(c.name, "CORRUPT") {
				dir, acked = copyOfStopped(t) // under an alarm a replay rightly takes no write
			}
			if c.change != nil {
				c.change(t, dir)
			}
			before := content(t, dir)
			seed, o := seedOf(t, seedbuild.Source{Dir: dir})
			if c.opts != nil {
				c.opts(&o)
			}
			r, err := seedbuild.Build(t.Context(), o)
			if after := content(t, dir); after != before {
				t.Error("the source was changed")
			}
			if c.refused != "" {
				wantRefusal(t, err, c.refused, o)
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if c.check != nil {
				c.check(t, r)
			}
			if strings.HasPrefix(c.name, "torn") {
				acked = acked[:0] // the record cut off may have been acknowledged
			}
			seed.start(seed.entry(), "existing")
			if lost := missing(keys(t, seed, "k/"), acked); len(lost) > 0 {
				t.Errorf("%d of %d acknowledged writes are gone", len(lost), len(acked))
			}
			if _, err := seed.client().Put(t.Context(), "k/more", "1"); err != nil {
				t.Error(err)
			}
		})
	}
}

// Data with auth on, to which nobody will add members, needs no user's name.
func TestTrialWithAuth(t *testing.T) {
	dir, _ := copyOfKilled(t)
	authOn(t, dir)
	_, o := seedOf(t, seedbuild.Source{Dir: dir})
	o.Trial = true
	if r, err := seedbuild.Build(t.Context(), o); err != nil || !r.Auth {
		t.Errorf("auth %v, %v", r.Auth, err)
	}
}

func clears(n int) func(*testing.T, seedbuild.Report) {
	return func(t *testing.T, r seedbuild.Report) {
		if len(r.ClearedAlarms) != n {
			t.Errorf("cleared: %+v", r.ClearedAlarms)
		}
	}
}

func replaces(what string) func(*testing.T, seedbuild.Report) {
	return func(t *testing.T, r seedbuild.Report) {
		for _, e := range r.Replaced {
			if e.Index == r.Last && strings.Contains(e.Why, what) {
				return
			}
		}
		t.Errorf("no %q at %d: %+v", what, r.Last, r.Replaced)
	}
}

func mustDo(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantRefusal: the name, nothing made, and a second try may begin anew.
func wantRefusal(t *testing.T, err error, name string, o seedbuild.Options) {
	t.Helper()
	var r *wire.Refusal
	if !errors.As(err, &r) || r.Name != name || r.Found == "" || r.Want == "" {
		t.Fatalf("want %s: %v", name, err)
	}
	left, _ := filepath.Glob(o.Out + "*")
	if len(left) != 1 || !strings.HasSuffix(left[0], ".lock") {
		t.Errorf("left behind: %v", left)
	}
}

// The first refusal of all: somebody serves from there.
func TestRunningSource(t *testing.T) {
	old := newNode(t, "cp-1", filepath.Join(t.TempDir(), "data"))
	old.start(old.entry(), "new")
	_, o := seedOf(t, seedbuild.Source{Dir: old.dir})
	_, err := seedbuild.Build(t.Context(), o)
	wantRefusal(t, err, seedbuild.RefusedRunning, o)
}

func TestSnapshotFile(t *testing.T) {
	old := newNode(t, "cp-1", filepath.Join(t.TempDir(), "data"))
	old.start(old.entry(), "new")
	stop := writers(old, 4)
	time.Sleep(200 * time.Millisecond)
	acked := stop()
	file := saveSnapshot(t, old)
	if _, err := old.client().Put(t.Context(), "later", "1"); err != nil {
		t.Fatal(err)
	}
	seed, o := seedOf(t, seedbuild.Source{Snapshot: file}) // the old one runs; no matter here
	r := build(t, o)
	if r.Old != (seedbuild.Identity{}) || len(r.Losses) == 0 {
		t.Errorf("%+v", r.Plan)
	}
	seed.start(seed.entry(), "existing")
	have := keys(t, seed, "")
	if lost := missing(have, acked); len(lost) > 0 || have["later"] {
		t.Errorf("%d gone; later: %t", len(lost), have["later"])
	}

	for name, change := range map[string]func([]byte) []byte{
		"flipped": func(b []byte) []byte { b[len(b)/2] ^= 1; return b },
		"cut":     func(b []byte) []byte { return b[:len(b)-1000] },
		"bare":    func(b []byte) []byte { return b[:len(b)-32] },
	} {
		b, err := os.ReadFile(file)
		mustDo(t, err)
		bad := filepath.Join(t.TempDir(), name)
		mustDo(t, os.WriteFile(bad, change(b), 0o600))
		_, o := seedOf(t, seedbuild.Source{Snapshot: bad})
		_, err = seedbuild.Build(t.Context(), o)
		want := seedbuild.RefusedSnapshot
		if name == "flipped" {
			want = seedbuild.RefusedCorrupt
		}
		wantRefusal(t, err, want, o)
		if name == "bare" {
			o.SkipHashCheck = true
			build(t, o)
		}
	}
}

func saveSnapshot(t *testing.T, n *node) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	r, err := n.client().Snapshot(ctx)
	mustDo(t, err)
	defer r.Close()
	file := filepath.Join(t.TempDir(), "etcd.db")
	f, err := os.Create(file)
	mustDo(t, err)
	_, err = io.Copy(f, r)
	mustDo(t, err)
	mustDo(t, f.Close())
	return file
}

// Admit has the last word, and a build that was refused there leaves nothing.
func TestAdmit(t *testing.T) {
	dir, _ := copyOfKilled(t)
	_, o := seedOf(t, seedbuild.Source{Dir: dir})
	o.Admit = func(_ context.Context, r seedbuild.Report) error {
		if _, err := os.Stat(o.Out); err == nil || r.Revision == 0 {
			t.Errorf("asked too late or too early: %+v", r)
		}
		return &wire.Refusal{Name: "NoGrant", Found: "another driver", Want: "this one"}
	}
	_, err := seedbuild.Build(t.Context(), o)
	wantRefusal(t, err, "NoGrant", o)
	o.Admit = nil
	// A build that died left its working directory.
	mustDo(t, os.MkdirAll(filepath.Join(o.Out+".building", "replay", "member"), 0o700))
	build(t, o)
	_, err = seedbuild.Build(t.Context(), o)
	var r *wire.Refusal
	if !errors.As(err, &r) || r.Name != seedbuild.RefusedOutExists {
		t.Errorf("a second build: %v", err)
	}
}

func attributes(uint64) []byte {
	return marshal(&pb.InternalRaftRequest{Header: &pb.RequestHeader{ID: 9}, ClusterMemberAttrSet: attrSet(0x1234)})
}
