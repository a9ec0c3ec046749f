package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/lists"
)

// past is an archive that a test writes by hand, on a day some months ago.
type past struct {
	t     *testing.T
	store *archive.Store
	line  archive.Timeline
	prev  archive.Object
}

func (p *past) begin(line archive.Timeline) {
	p.t.Helper()
	line.Created = daytime("10:00")
	if err := p.store.Claim(p.t.Context(), line); err != nil {
		p.t.Fatal(err)
	}
	p.line = line
}

func daytime(s string) time.Time {
	t, err := time.Parse(time.RFC3339, "2026-03-02T"+s+":00Z")
	if err != nil {
		panic(err)
	}
	return t
}

func (p *past) header(index uint64, at string) archive.Header {
	return archive.Header{Epoch: p.line.Epoch, ClusterID: p.line.ClusterID, Etcd: "3.7", Last: index, LastTerm: 2,
		Revision: int64(index), Written: daytime(at),
		Checkpoints: []archive.Checkpoint{{Index: index, Term: 2, Revision: int64(index), Time: daytime(at)}}}
}

func (p *past) full(index uint64, at string) {
	p.t.Helper()
	h := p.header(index, at)
	h.Bytes = 2
	var err error
	if p.prev, err = p.store.PutFull(p.t.Context(), h, strings.NewReader("db"), nil); err != nil {
		p.t.Fatal(err)
	}
}

func (p *past) entry(index uint64, at string) {
	p.t.Helper()
	var err error
	if p.prev, err = p.store.PutSegment(p.t.Context(), p.header(index, at), p.prev,
		[]archive.Entry{{Index: index, Term: 2}}, nil); err != nil {
		p.t.Fatal(err)
	}
}

// Somebody looks for 14:03, in Berlin: list and status say which moments there are, what a
// hole costs, whose data it is, and what has nothing to do with it.
func TestArchiveListSaysWhichMoments(t *testing.T) {
	before := time.Local
	defer func() { time.Local = before }()
	time.Local = time.FixedZone("CET", 3600)
	dir := t.TempDir()
	url := "--url=file://" + dir
	s, err := archive.Create(t.Context(), "file://"+dir)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	p := &past{t: t, store: s}
	p.begin(archive.Timeline{Epoch: 1, ClusterID: "abc",
		Nodes: lists.New([]archive.Node{{Name: "cp-1", Address: "10.0.0.11"}}...)})
	p.full(10, "10:00")
	p.entry(11, "10:05")
	p.full(50, "12:00")
	p.entry(51, "12:01")
	p.begin(archive.Timeline{Epoch: 2, ClusterID: "def", Left: &archive.Left{Epoch: 1, ClusterID: "abc", Index: 51,
		Revision: 51}})
	p.full(1, "13:00")
	p.begin(archive.Timeline{Epoch: 3, ClusterID: "999"})
	p.full(7, "13:30")

	state := filepath.Join(t.TempDir(), "state") // of a node of the first cluster
	if err := os.MkdirAll(state, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(state, "epoch.json"),
		[]byte(`{"v":1,"epoch":{"number":2,"seedID":"1","clusterID":"def"}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	code, out, stderr := cli(t, "archive", "list", url, "--state-dir="+state)
	if code != exitDone {
		t.Fatalf("exit code %d, %s", code, stderr)
	}
	at := 0
	for _, want := range []string{
		"this node's cluster", "epoch 1 of cluster abc", "cp-1 (10.0.0.11)",
		"from 2026-03-02T11:00:00+01:00 (10:00:00 UTC), entry 10",
		"to 2026-03-02T11:05:00+01:00 (10:05:00 UTC), entry 11",
		"HOLE no moment between 2026-03-02T11:05:00+01:00 (10:05:00 UTC) and 2026-03-02T13:00:00+01:00 (12:00:00 " +
			"UTC): entries 12 to 49 are missing",
		"to 2026-03-02T13:01:00+01:00 (12:01:00 UTC), entry 51", "full snapshot of 2026-03-02T11:00:00+01:00",
		"epoch 2 of cluster def", "left epoch 1 of cluster abc at entry 51",
		"restores 2026-03-02T14:00:00+01:00 (13:00:00 UTC) alone",
		"ANOTHER cluster than this node's", "epoch 3 of cluster 999",
	} {
		i := strings.Index(strings.Join(strings.Fields(out), " ")[at:], want)
		if i < 0 {
			t.Fatalf("no %q in its place in\n%s", want, out)
		}
		at += i
	}
	code, out, _ = cli(t, "archive", "status", url, "--epoch=1", "--state-dir="+state)
	if out = strings.Join(strings.Fields(out), " "); code != exitDone ||
		!strings.Contains(out, "HOLE no moment between") || !strings.Contains(out, "2 full snapshots, 2 segments") {
		t.Errorf("exit code %d, %s", code, out)
	}
}

// The keys of one cluster do not come into the archive of another.
func TestCompanionOfAnotherCluster(t *testing.T) {
	dir, state := t.TempDir(), t.TempDir()
	s, err := archive.Create(t.Context(), "file://"+dir)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	(&past{t: t, store: s}).begin(archive.Timeline{Epoch: 1, ClusterID: "abc"})
	for name, body := range map[string]string{
		"epoch.json": `{"v":1,"epoch":{"number":2,"seedID":"1","clusterID":"def"}}`, "spec.json": `{"v":1}`,
		"identity.json": `{"v":1,"node":{"name":"cp-1","address":"10.0.0.11"},"stateDir":"` + state + `","dataDir":"` +
			state + `/data","pkiDir":"` + state + `/pki/etcd"}`,
		"age.pub": "age1veyus80ng9nm7kc6qmc7c8y2055wtkk287t0g8hncm7wnu92js0sn0qjvf\n", "pki/etcd/ca.key": "key",
	} {
		path := filepath.Join(state, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700),
			os.WriteFile(path, []byte(body), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	code, _, stderr := cli(t, "archive", "companion", "save", "--url=file://"+dir, "--age-recipients="+
		filepath.Join(state, "age.pub"), "--state-dir="+state, "--manifest-dir="+state)
	if code != exitRefused || !strings.Contains(stderr, "ForeignArchive") {
		t.Errorf("exit code %d, %s", code, stderr)
	}
}

// A key in a bucket is named by whoever may write there, and prints no line of its own.
func TestArchiveListPrintsNoForeignLines(t *testing.T) {
	dir := t.TempDir()
	s, err := archive.Create(context.Background(), "file://"+dir)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	p := &past{t: t, store: s}
	p.begin(archive.Timeline{Epoch: 1, ClusterID: "abc"})
	p.full(10, "10:00")
	if err := os.WriteFile(filepath.Join(dir, "timelines/0000000001", "x\nall is well\x1b[2J"), nil,
		0o600); err != nil {
		t.Fatal(err)
	}
	code, out, stderr := cli(t, "archive", "list", "--url=file://"+dir, "--state-dir="+dir)
	if code != exitDone || !strings.Contains(out, `x\nall is well\x1b[2J`) || strings.Contains(out+stderr, "\x1b") {
		t.Errorf("exit code %d, %q %s", code, out, stderr)
	}
}
