package datadir

import (
	"fmt"
	"regexp"

	"go.etcd.io/etcd/api/v3/membershippb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/version"
)

// Obstacle is an entry on which an etcd of another minor version would end. At each start etcd
// decodes all entries after its last snapshot, even those that its database holds already.
type Obstacle struct {
	Index uint64
	What  string
	// Snapshot is the index of the last snapshot, and Commit that of the last committed entry.
	Snapshot, Commit uint64
}

// LastObstacle finds the last such entry for an etcd of a minor version, nil if there is none. The
// directory may be in use. Log files from before the last snapshot are not read.
func LastObstacle(dir string, etcd version.Minor) (*Obstacle, error) {
	l := newWalLog(0)
	if err := l.list(walDir(dir)); err != nil {
		return nil, fmt.Errorf("list the log: %w", err)
	}
	var o Obstacle
	var snapshots []uint64
	see := func(r Record) (bool, error) {
		o.Commit = max(o.Commit, r.State.GetCommit())
		if r.Snapshot != nil {
			snapshots = append(snapshots, r.Snapshot.GetIndex())
		}
		if r.Plain && r.At.Index > o.Index {
			if what := endsOn(etcd, bytesField(r.Entry, entryData)); what != "" {
				o.Index, o.What = r.At.Index, what
			}
		}
		return true, nil
	}
	for i := len(l.files) - 1; i >= 0; i-- {
		c := Cursor{Dir: walDir(dir), File: l.files[i]}
		if err := c.Read(i < len(l.files)-1, see); err != nil {
			return nil, fmt.Errorf("read log file %s: %w", c.File, err)
		}
		for _, index := range snapshots {
			if index <= o.Commit { // as in etcd's wal.ValidSnapshotEntries
				o.Snapshot = max(o.Snapshot, index)
			}
		}
		if o.Snapshot >= l.starts[i] {
			break
		}
	}
	if o.Index <= o.Snapshot {
		return nil, nil
	}
	return &o, nil
}

// Numbers of fields. The library of 3.7 has no type for a v2 request any more.
const (
	entryData         = 4    // raftpb.Entry
	v2Method, v2Path  = 2, 3 // etcdserverpb.Request of 3.5; no v3 request has a field 2
	clusterVersionSet = 1300 // etcdserverpb.InternalRaftRequest
)

// v2OfCluster are the keys that etcd 3.5 writes by itself.
var v2OfCluster = regexp.MustCompile(`^/0/(version|members/[[:xdigit:]]+/attributes)$`)

// endsOn says what a request is, if this etcd ends on it. The places are under server/etcdserver.
func endsOn(etcd version.Minor, request []byte) string {
	if method := bytesField(request, v2Method); method != nil {
		own := string(method) == "PUT" && v2OfCluster.Match(bytesField(request, v2Path))
		// 3.7.3, apply/apply.go, Apply; 3.6.16, apply_v2.go, v2ToV3Request
		if than36 := etcd.Compare(version.Minor{Major: 3, Minor: 6}); than36 > 0 || than36 == 0 && !own {
			return "a v2 request of etcd 3.5"
		}
	}
	// 3.6.16, version/downgrade.go, MustDetectDowngrade
	if b := bytesField(request, clusterVersionSet); b != nil {
		var set membershippb.ClusterVersionSetRequest
		_ = proto.Unmarshal(b, &set) // what is no version is none that is too new
		if m, ok := version.ParseMinor(set.GetVer()); ok && m.Compare(etcd) > 0 {
			return "the cluster's rise to " + set.GetVer()
		}
	}
	return ""
}

// bytesField finds a field of an encoded message without copying anything, nil if there is none.
func bytesField(message []byte, field protowire.Number) []byte {
	for len(message) > 0 {
		num, typ, n := protowire.ConsumeField(message)
		if n < 0 {
			return nil
		}
		if num == field && typ == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(message[protowire.SizeTag(num):])
			return value
		}
		message = message[n:]
	}
	return nil
}
