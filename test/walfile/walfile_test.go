package walfile

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

// The kill came when only the first page of the second entry was written. The new entry takes its place.
func TestAppendAfterAKillWithinAWrite(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "member", "wal")
	metadata, err := proto.Marshal(&pb.Metadata{NodeID: proto.Uint64(7), ClusterID: proto.Uint64(1)})
	must(t, err)
	w, err := wal.Create(zap.NewNop(), path, metadata)
	must(t, err)
	for i, size := range []int{10, 8192} {
		must(t, w.Save(&raftpb.HardState{Term: proto.Uint64(2)}, []*raftpb.Entry{{Term: proto.Uint64(2),
			Index: proto.Uint64(uint64(i + 1)), Data: bytes.Repeat([]byte("v"), size)}}))
	}
	must(t, w.Close())
	file := filepath.Join(path, "0000000000000000-0000000000000000.wal")
	must(t, os.Truncate(file, 4096))
	must(t, os.Truncate(file, 1<<20))

	Append(t, dir, raftpb.EntryConfChange, Removal)

	w, err = wal.Open(zap.NewNop(), path, &walpb.Snapshot{})
	must(t, err)
	defer w.Close()
	_, _, entries, err := w.ReadAll()
	must(t, err)
	if len(entries) != 2 || !bytes.Equal(entries[1].Data, Removal(7)) {
		t.Errorf("the log has %v", entries)
	}
}
