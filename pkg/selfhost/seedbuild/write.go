package seedbuild

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/snap"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

func walDir(dir string) string  { return filepath.Join(dir, "member", "wal") }
func snapDir(dir string) string { return filepath.Join(dir, "member", "snap") }
func dbFile(dir string) string  { return filepath.Join(snapDir(dir), "db") }

// safely makes an error of a panic: etcd's packages panic over data they do not
// understand, and faults of a mapped file come as panics too.
func safely(what string, f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%s: etcd's own code failed: %v", what, p)
		}
	}()
	return f()
}

// withDB opens a database of ours for writing and closes it. What was written is durable
// after durable.SyncFile, once instead of at each commit.
func withDB(what, path string, f func(backend.Backend) error) error {
	return safely(what, func() error {
		if _, err := os.Stat(path); err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		conf := backend.DefaultBackendConfig(zap.NewNop())
		conf.Path = path
		conf.BatchInterval = time.Hour // it commits here, where a panic is caught, and nowhere else
		conf.UnsafeNoFsync = true
		be := backend.New(conf)
		err := f(be)
		be.ForceCommit()
		return errors.Join(err, be.Close())
	})
}

// setMembership makes the seed the only member that the database names; removed
// ones are forgotten with the cluster they were removed from. With force the
// database's position is set too, for one that applied nothing.
func setMembership(be backend.Backend, cluster *membership.RaftCluster, at datadir.Position, force bool) error {
	lg := zap.NewNop()
	mb := schema.NewMembershipBackend(lg, be)
	cluster.SetBackend(mb) // makes the buckets where they are missing
	if err := mb.TrimMembershipFromBackend(); err != nil {
		return fmt.Errorf("trim the membership: %w", err)
	}
	for _, m := range cluster.Members() {
		cluster.AddMember(m, true)
	}
	tx := be.BatchTx()
	tx.LockOutsideApply()
	defer tx.Unlock()
	tx.UnsafeCreateBucket(schema.Meta)
	schema.MustUnsafeSaveConfStateToBackend(lg, tx, confState(cluster))
	if force {
		schema.UnsafeUpdateConsistentIndexForce(tx, at.Index, at.Term)
	}
	return nil
}

func confState(cluster *membership.RaftCluster) *raftpb.ConfState {
	cs := &raftpb.ConfState{AutoLeave: proto.Bool(false)}
	for _, m := range cluster.Members() {
		if m.IsLearner {
			cs.Learners = append(cs.Learners, uint64(m.ID))
		} else {
			cs.Voters = append(cs.Voters, uint64(m.ID))
		}
	}
	return cs
}

// entriesPerSave bounds what is encoded at a time: between two, a new file may begin.
const entriesPerSave = 1000

// writeLog makes a seed's fresh log and its snapshot file in dir: new IDs, a snapshot
// record at at, the entries above it, and a hard state that has none of them committed: the
// only voter does that as soon as it leads. An etcd that starts with thousands committed
// and not applied tries to publish itself without pause, and takes a processor for it. It is
// not durable before syncMember.
func writeLog(dir string, cluster *membership.RaftCluster, at datadir.Position, entries []*raftpb.Entry,
	term uint64) error {
	self := uint64(cluster.MemberIDs()[0])
	for _, e := range entries {
		term = max(term, e.GetTerm())
	}
	return writeFresh(dir, self, cluster, confState(cluster), at, entries,
		&raftpb.HardState{Term: proto.Uint64(max(term, at.Term)), Vote: &self, Commit: &at.Index})
}

// writeFresh makes a log that begins with a snapshot record at at, of member self. It is
// not durable before syncMember.
func writeFresh(dir string, self uint64, cluster *membership.RaftCluster, cs *raftpb.ConfState, at datadir.Position,
	entries []*raftpb.Entry, hard *raftpb.HardState) error {
	return safely("write a fresh log", func() error {
		metadata, err := proto.Marshal(&etcdserverpb.Metadata{NodeID: &self,
			ClusterID: proto.Uint64(uint64(cluster.ID()))})
		if err != nil {
			return fmt.Errorf("encode the log's metadata: %w", err)
		}
		if err := durable.MkdirAll(snapDir(dir), 0o700); err != nil {
			return err
		}
		if err := snap.New(zap.NewNop(), snapDir(dir)).SaveSnap(&raftpb.Snapshot{
			Data:     etcdserver.GetMembershipInfoInV2Format(zap.NewNop(), cluster),
			Metadata: &raftpb.SnapshotMetadata{Index: &at.Index, Term: &at.Term, ConfState: cs},
		}); err != nil {
			return fmt.Errorf("write the snapshot file: %w", err)
		}
		w, err := wal.Create(zap.NewNop(), walDir(dir), metadata)
		if err != nil {
			return fmt.Errorf("make the log: %w", err)
		}
		w.SetUnsafeNoFsync()
		err = w.SaveSnapshot(&walpb.Snapshot{Index: &at.Index, Term: &at.Term, ConfState: cs})
		for len(entries) > 0 && err == nil {
			n := min(len(entries), entriesPerSave)
			err = w.Save(&raftpb.HardState{}, entries[:n])
			entries = entries[n:]
		}
		if err == nil {
			err = w.Save(hard, nil)
		}
		if err = errors.Join(err, w.Close()); err != nil {
			return fmt.Errorf("write the log: %w", err)
		}
		return private(dir)
	})
}

// syncMember makes a member's directory durable with all that is in it, up to its own name.
func syncMember(dir string) error {
	return filepath.WalkDir(filepath.Join(dir, "member"), func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir():
			return durable.SyncDir(path)
		}
		return durable.SyncFile(path)
	})
}

// private takes from everybody else what etcd's snapshot files would show (field case L11).
func private(dir string) error {
	files, err := filepath.Glob(filepath.Join(text.Literal(snapDir(dir)), "*"))
	if err != nil {
		return err
	}
	for _, f := range files {
		if err := os.Chmod(f, 0o600); err != nil {
			return fmt.Errorf("make %s private: %w", f, err)
		}
	}
	return nil
}
