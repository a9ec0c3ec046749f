// Package walfile changes the end of a stopped member's log, for tests.
//
// A kill can end etcd's write between two pages, so the log of any member that was killed under load may end in half
// a record. Each function here first cuts that off, as etcd does at its start.
package walfile

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

// Append adds an entry to the log of a data directory as a leader would: uncommitted. data gets the member's ID.
func Append(t *testing.T, dir string, kind raftpb.EntryType, data func(self uint64) []byte) {
	t.Helper()
	path := repaired(t, dir)
	snaps, err := wal.ValidSnapshotEntries(zap.NewNop(), path)
	must(t, err)
	from := snaps[len(snaps)-1]
	w, err := wal.Open(zap.NewNop(), path, from)
	must(t, err)
	defer w.Close()
	metadata, state, entries, err := w.ReadAll()
	must(t, err)
	member := &pb.Metadata{}
	must(t, proto.Unmarshal(metadata, member))
	index, term := from.GetIndex(), state.GetTerm()
	if n := len(entries); n > 0 { // entries are written before the state that has their term
		index, term = entries[n-1].GetIndex(), max(term, entries[n-1].GetTerm())
	}
	must(t, w.Save(state, []*raftpb.Entry{{Type: kind.Enum(), Term: &term, Index: proto.Uint64(index + 1),
		Data: data(member.GetNodeID())}}))
}

// Removal is the data of an entry that removes a member.
func Removal(id uint64) []byte {
	b, _ := proto.Marshal(&raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: &id,
		Id: proto.Uint64(77)})
	return b
}

// Tear cuts off the end of the last whole record.
func Tear(t *testing.T, dir string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(repaired(t, dir), "*.wal"))
	must(t, err)
	last := files[len(files)-1]
	b, err := os.ReadFile(last)
	must(t, err)
	must(t, os.Truncate(last, int64(len(bytes.TrimRight(b, "\x00"))-3)))
}

// repaired returns the folder of the log, which now ends with a whole record.
func repaired(t *testing.T, dir string) string {
	t.Helper()
	path := filepath.Join(dir, "member", "wal")
	if !wal.Repair(zap.NewNop(), path) {
		t.Fatalf("etcd cannot repair the log in %s", path)
	}
	return path
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
