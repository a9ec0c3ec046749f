package datadir_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/test/walfile"
)

func inspectDir(t *testing.T, dir string, o datadir.InspectOptions) datadir.Evidence {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	before := listing(t, filepath.Dir(dir))
	ev, err := datadir.Inspect(ctx, dir, o)
	if err != nil {
		t.Fatal(err)
	}
	if after := listing(t, filepath.Dir(dir)); ev.Class != wire.ClassRunning && after != before {
		t.Errorf("inspecting changed something:\n%s\n%s", before, after)
	}
	return ev
}

func TestInspectStopped(t *testing.T) {
	ev := inspectDir(t, copyOf(t, snapshot), datadir.InspectOptions{Pages: true})
	if ev.Class != wire.ClassWhole || ev.V != datadir.EvidenceV || !ev.PagesChecked || len(ev.Damage) > 0 ||
		len(ev.Unknown) > 0 || len(ev.FromAPI) > 0 {
		t.Errorf("%+v", ev)
	}
	if ev.MemberName != "cp-1" || len(ev.Members.Voters) != 1 || ev.Members.Voters[0].ID != ev.MemberID ||
		ev.ClusterID == 0 {
		t.Errorf("identity: %+v", ev)
	}
	if ev.Revision != int64(snapshot.puts)+1 || ev.CompactRevision >= ev.Revision || ev.ConsistentIndex == 0 ||
		ev.ConsistentTerm == 0 || ev.DBSize == 0 || ev.DBFile != "member/snap/db" {
		t.Errorf("database: %+v", ev)
	}
	k := ev.KeptTail
	if ev.Snapshot.Index == 0 || k.From != ev.Snapshot.Index+1 || k.To != ev.LastEntry.Index ||
		k.EndedBecause != "the log ends" || ev.WALSegments.Files < 2 || ev.WALSegments.Bytes == 0 {
		t.Errorf("log: %+v", ev)
	}
	var again datadir.Evidence
	b, err := json.Marshal(ev)
	if err != nil || json.Unmarshal(b, &again) != nil || again.LastEntry != ev.LastEntry ||
		bytes.Contains(b, []byte("null")) {
		t.Errorf("as JSON: %s, %v", b, err)
	}
}

func TestInspectDamage(t *testing.T) {
	for _, c := range []struct {
		name   string
		from   *fixture
		change func(*testing.T, string)
		class  wire.Class
		where  string
		check  func(datadir.Evidence) bool
	}{
		{"torn", killed, walfile.Tear, wire.ClassWhole, "", func(ev datadir.Evidence) bool {
			return ev.Torn && ev.KeptTail.To == ev.LastEntry.Index && strings.Contains(ev.KeptTail.EndedBecause,
				"cut off")
		}},
		{"byte flipped in the log", killed, flip, wire.ClassPart, "log", func(ev datadir.Evidence) bool {
			return strings.Contains(ev.KeptTail.EndedBecause, "damaged")
		}},
		{"database cut off", stopped, resize("member/snap/db", 9000), wire.ClassPart, "database",
			func(ev datadir.Evidence) bool {
				return ev.LastEntry.Index > 0 && slices.Contains(ev.Unknown, "revision")
			}},
		{"pages overwritten", stopped, garbage, wire.ClassPart, "database", func(ev datadir.Evidence) bool {
			return ev.LastEntry.Index > 0 && ev.MemberID != 0 && !ev.ReaderDied
		}},
		{"every other page overwritten", stopped, others, wire.ClassPart, "database", func(ev datadir.Evidence) bool {
			// all of it can be read: that is damage, not a failing disk
			return ev.LastEntry.Index > 0 && ev.MemberID != 0 && !ev.ReaderDied
		}},
		{"log removed", stopped, remove("member/wal"), wire.ClassPart, "directory", func(ev datadir.Evidence) bool {
			return ev.Revision > 0 && len(ev.Members.Voters) == 1
		}},
		{"removed by its own database", stopped, selfRemoved, wire.ClassWhole, "", func(ev datadir.Evidence) bool {
			return ev.SelfRemoved && len(ev.Members.Removed) == 1
		}},
		{"empty", nil, mkdir(""), wire.ClassEmpty, "", func(datadir.Evidence) bool { return true }},
		{"absent", nil, func(*testing.T, string) {}, wire.ClassAbsent, "", func(datadir.Evidence) bool { return true }},
		{"foreign", nil, touch("postgresql.conf"), wire.ClassForeign, "", func(datadir.Evidence) bool { return true }},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "data")
			if c.from != nil {
				dir = copyOf(t, c.from)
			}
			c.change(t, dir)
			ev := inspectDir(t, dir, datadir.InspectOptions{Pages: true})
			found := ""
			for _, d := range ev.Damage {
				found = d.Where
			}
			if ev.Class != c.class || found != c.where || !c.check(ev) {
				t.Errorf("%+v", ev)
			}
		})
	}
}

// others overwrites pages that a mere look at the fields does meet.
func others(t *testing.T, dir string) { overwrite(t, dir, 3, 2, 4096) }

// garbage overwrites pages that a mere look at the fields does not meet.
func garbage(t *testing.T, dir string) { overwrite(t, dir, 4, 1, 256) }

// overwrite damages the first width bytes of every step-th page of the database, from page first
// on.
func overwrite(t *testing.T, dir string, first, step int64, width int) {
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
	for at := first * page; at < st.Size(); at += step * page {
		if _, err := f.WriteAt(bytes.Repeat([]byte{0xa5}, width), at); err != nil {
			t.Fatal(err)
		}
	}
}

// A running member: the log from its disk, the rest from its API, and no lock made.
func TestInspectRunning(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	address := freeAddress(t)
	c := startChild(t, "test-etcd", dir, address, "10000")
	put(t, address, 30)
	asked := 0
	ask := func(ctx context.Context, pid int) (datadir.Live, error) {
		asked = pid
		return datadir.AskMember(ctx, "http://"+address+":2379", nil)
	}
	ev := inspectDir(t, dir, datadir.InspectOptions{API: ask})
	if ev.Class != wire.ClassRunning || asked != c.Process.Pid || ev.LastEntry.Index < 30 || ev.MemberID == 0 ||
		ev.Torn || len(ev.Damage) > 0 {
		t.Errorf("asked pid %d: %+v", asked, ev)
	}
	if ev.Revision != 31 || len(ev.Members.Voters) != 1 || !slices.Contains(ev.FromAPI, "revision") ||
		!slices.Contains(ev.Unknown, "compactRevision") || slices.Contains(ev.Unknown, "revision") {
		t.Errorf("%+v", ev)
	}
	if _, err := os.Stat(dir + ".lock"); err == nil {
		t.Error("a lock file was made")
	}
	ev = inspectDir(t, dir, datadir.InspectOptions{})
	if ev.Class != wire.ClassRunning || ev.LastEntry.Index < 30 || !slices.Contains(ev.Unknown, "revision") {
		t.Errorf("without API: %+v", ev)
	}

	put(t, address, 120) // several log files
	for end := time.Now().Add(10 * time.Second); ; time.Sleep(100 * time.Millisecond) {
		all, newest := inspectDir(t, dir, datadir.InspectOptions{API: ask}),
			inspectDir(t, dir, datadir.InspectOptions{API: ask, Again: true})
		if all.WALSegments.Files < 2 || !slices.Contains(newest.Unknown, "keptTail") ||
			slices.Contains(all.Unknown, "keptTail") {
			t.Fatalf("%d log files, unknown %v and %v", all.WALSegments.Files, all.Unknown, newest.Unknown)
		}
		if newest.LogFrom <= all.LogFrom || newest.LogFrom > newest.LastEntry.Index {
			t.Fatalf("read from entry %d, all from %d", newest.LogFrom, all.LogFrom)
		}
		newest.Unknown, newest.KeptTail, newest.Snapshot, newest.LogFrom = all.Unknown, all.KeptTail, all.Snapshot,
			all.LogFrom
		if reflect.DeepEqual(all, newest) {
			break
		}
		if time.Now().After(end) { // it may write between two looks, though not at every one
			t.Fatalf("by its newest log files alone:\n%+v\n%+v", newest, all)
		}
	}
}

func TestLiveEndpoint(t *testing.T) {
	for want, args := range map[string][]string{
		"https://10.0.0.11:2379": {"etcd", "--name=a",
			"--listen-client-urls=https://10.0.0.11:2379,https://127.0.0.1:2379"},
		"http://127.0.0.1:2379": {"etcd", "--advertise-client-urls", "http://10.0.0.1:2379", "-listen-client-urls",
			"http://0.0.0.0:2379"},
		"": {"etcd", "--name=a"},
	} {
		if got, err := datadir.LiveEndpoint(args); got != want || (err == nil) != (want != "") {
			t.Errorf("%v: %q, %v; want %q", args, got, err, want)
		}
	}
}

// Whoever starts has the lock while its gate reads the directory: where that refuses,
// nothing ever ran there.
func TestInspectWhileAGateReads(t *testing.T) {
	dir := copyOf(t, stopped)
	garbage(t, dir)
	gate, err := datadir.TryLock(dir + ".lock")
	if err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(300*time.Millisecond, func() { _ = gate.Close() })
	if ev := inspectDir(t, dir, datadir.InspectOptions{Pages: true}); ev.Class != wire.ClassPart {
		t.Errorf("%s: %s", ev.Class, ev.Reason)
	}
}

// An etcd that dies of its database has the directory for a moment at each try.
func TestInspectWhoCannotStart(t *testing.T) {
	dir := copyOf(t, stopped)
	garbage(t, dir)
	lock, err := datadir.TryLock(dir + ".lock")
	if err != nil {
		t.Fatal(err)
	}
	db, err := os.Open(filepath.Join(dir, "member", "snap", "db"))
	if err == nil {
		err = unix.Flock(int(db.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	}
	if err != nil {
		t.Fatal(err)
	}
	asked := 0
	ev := inspectDir(t, dir, datadir.InspectOptions{Pages: true, API: func(context.Context, int) (datadir.Live, error) {
		if asked++; asked == 3 {
			_, _ = db.Close(), lock.Close()
		}
		return datadir.Live{}, errors.New("connection refused")
	}})
	if ev.Class != wire.ClassPart || len(ev.Damage) == 0 || asked != 3 {
		t.Errorf("asked %d times: %s: %s", asked, ev.Class, ev.Reason)
	}
}
