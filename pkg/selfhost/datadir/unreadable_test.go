package datadir

import (
	"errors"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/membershippb"
	"go.etcd.io/etcd/pkg/v3/pbutil"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/version"
)

func TestLastObstacle(t *testing.T) {
	v2 := func(method, path string) []byte {
		return []byte("\x08\x01\x12" + string(rune(len(method))) + method + "\x1a" + string(rune(len(path))) + path)
	}
	rise := pbutil.MustMarshalMessage(&etcdserverpb.InternalRaftRequest{
		ClusterVersionSet: &membershippb.ClusterVersionSetRequest{Ver: "3.6.0"}})
	put := pbutil.MustMarshalMessage(&etcdserverpb.InternalRaftRequest{Put: &etcdserverpb.PutRequest{Value: rise}})
	dir := t.TempDir()
	w, err := wal.Create(zap.NewNop(), walDir(dir), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	term := new(uint64(1))
	for i, data := range [][]byte{v2("QGET", ""), v2("PUT", "/0/version"), v2("PUT", "/0/members/a1/attributes"),
		rise, put, nil} {
		index := new(uint64(i + 1))
		err = errors.Join(err, w.Save(&raftpb.HardState{Term: term, Commit: index},
			[]*raftpb.Entry{{Term: term, Index: index, Data: data}}))
	}
	// A snapshot, and the entries on which 3.5, 3.6 and 3.7 end after it. That at 9 was never committed.
	for _, c := range [][4]uint64{{0, 4, 1, 3}, {9, 4, 1, 3}, {2, 4, 0, 3}, {3, 4, 0, 0}, {4, 0, 0, 0}} {
		if err := errors.Join(err, w.SaveSnapshot(&walpb.Snapshot{Term: term, Index: &c[0],
			ConfState: &raftpb.ConfState{Voters: []uint64{1}}})); err != nil {
			t.Fatal(err)
		}
		for i, want := range c[1:] {
			o, err := LastObstacle(dir, version.Minor{Major: 3, Minor: 5 + i})
			if err != nil || (o == nil) != (want == 0) || o != nil && (o.Index != want || o.Commit != 6) {
				t.Errorf("etcd 3.%d after a snapshot at %d: %+v, %v; want entry %d", 5+i, c[0], o, err, want)
			}
		}
	}
}
