package seedbuild

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// Rest is what follows Options.Tail on a snapshot file where memory is not to hold all of
// a log: it is replayed a part at a time.
type Rest struct {
	// Next gives the entries that follow, as many as memory may hold at a time.
	Next func(context.Context) ([]*raftpb.Entry, error)
	// Last is the index that it ends at, Bytes the size of all its entries' data.
	Last  uint64
	Bytes int64
	// Minors are cluster versions that its entries set, "" where one sets none.
	Minors []string
}

func (r *Rest) last() uint64 {
	if r == nil {
		return 0
	}
	return r.Last
}

// HighestMinor is the highest cluster version that one of the entries sets ("3.6"), "" where
// none does.
func HighestMinor(entries []*raftpb.Entry) (highest string) {
	for _, e := range entries {
		if _, speaks := ofMembers(e); speaks != "" {
			highest = laterMinor(highest, speaks)
		}
	}
	return highest
}

// settled is how long an etcd that has applied everything is left alone before it is
// killed: it writes what it applied each tenth of a second.
const settled = 500 * time.Millisecond

// replayPart has the entries applied that the log on disk holds, and puts the next part in
// their place. Its etcd is a learner and so adds no entry of its own, which would stand
// where the next part begins; nor does it let a lease expire.
func (b *builder) replayPart(ctx context.Context) error {
	at := b.d.at
	for at.Index < b.d.end {
		if err := replay(ctx, b.patient(), b.first(), b.d.end, true, b.lock); err != nil {
			return err
		}
		ev, err := datadir.InspectFile(ctx, dbFile(b.first()), datadir.InspectOptions{Executable: b.o.Executable,
			FieldsOnly: true})
		if err != nil {
			return err
		}
		// Killed before it had written everything, it goes on from there.
		if len(ev.Damage) > 0 || ev.ConsistentIndex <= at.Index || ev.ConsistentIndex > b.d.end {
			return refuse(RefusedReplay, fmt.Sprintf("a database at entry %d, damage %+v", ev.ConsistentIndex,
				ev.Damage), fmt.Sprintf("an undamaged database at entry %d", b.d.end), "")
		}
		at = datadir.Position{Term: ev.ConsistentTerm, Index: ev.ConsistentIndex}
	}
	b.o.Log.Info("log replayed", "entry", at.Index, "of", b.r.Last)
	entries, err := b.o.Rest.Next(ctx)
	if err != nil {
		return err
	}
	end, err := goesOn(at, entries)
	if err != nil {
		return err
	}
	if len(entries) == 0 || end > b.r.Last {
		return fmt.Errorf("read the log: it goes on to entry %d, expected %d", end, b.r.Last)
	}
	if err := b.removeLog(); err != nil {
		return fmt.Errorf("make room for the next part of the log: %w", err)
	}
	var replaced []Replaced
	b.d.entries, replaced, _ = neutral(entries)
	b.d.at, b.d.end = at, end
	b.r.Replaced = append(b.r.Replaced, replaced...)
	return b.writeLog()
}

// removeLog takes the log away that was replayed; it is a copy.
func (b *builder) removeLog() error {
	old, err := filepath.Glob(filepath.Join(text.Literal(snapDir(b.first())), "*.snap"))
	for _, path := range append(old, walDir(b.first())) {
		err = errors.Join(err, os.RemoveAll(path))
	}
	return err
}

// writeLog writes the part of the log that is to be replayed now, which is not needed in
// memory any longer.
func (b *builder) writeLog() error {
	cluster, err := newCluster(b.o)
	if err != nil {
		return err
	}
	part, entries := b.d.end < b.r.Last, b.d.entries
	b.d.entries, b.o.Tail = nil, nil
	if part {
		cluster = learning(cluster)
	}
	if !part || b.d.at.Index == b.r.Index { // between two parts it stays what it is
		err := withDB("write the seed's membership", dbFile(b.first()), func(be backend.Backend) error {
			return setMembership(be, cluster, b.d.at, b.d.force)
		})
		if err != nil {
			return err
		}
	}
	if !part {
		return writeLog(b.first(), cluster, b.d.at, entries, b.d.hardTerm)
	}
	term := entries[len(entries)-1].GetTerm()
	return writeFresh(b.first(), uint64(b.d.New.MemberID), cluster, confState(cluster), b.d.at, entries,
		&raftpb.HardState{Term: &term, Vote: proto.Uint64(0), Commit: &b.d.end})
}

// learning makes a learner of the only member, which never leads then. Raft wants a voter
// beside it: one that is nowhere.
func learning(c *membership.RaftCluster) *membership.RaftCluster {
	m := c.Members()[0]
	m.IsLearner = true
	voter := membership.Member{ID: m.ID ^ 1, RaftAttributes: membership.RaftAttributes{PeerURLs: []string{nowhere}}}
	return membership.NewClusterFromMembers(zap.NewNop(), c.ID(), []*membership.Member{m, &voter})
}
