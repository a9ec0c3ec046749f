package report

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Evidence tells what a data directory holds.
func (p Printer) Evidence(ev datadir.Evidence) {
	say := func(name, format string, args ...any) {
		p.Sayf("%-17s %s\n", name, fmt.Sprintf(format, args...))
	}
	class := string(ev.Class)
	if class == "" {
		class = "unknown"
	}
	say("directory", "%s", ev.Dir)
	say("class", "%s", strings.TrimSuffix(class+": "+ev.Reason, ": "))
	if ev.MemberID != 0 {
		say("member", "%s %s", ev.MemberID, ev.MemberName)
		say("cluster", "%s", ev.ClusterID)
		say("last entry", "term %d, index %d", ev.LastEntry.Term, ev.LastEntry.Index)
		say("hard state", "term %d, commit %d", ev.HardState.Term, ev.HardState.Commit)
		say("raft snapshot", "term %d, index %d", ev.Snapshot.Term, ev.Snapshot.Index)
		say("kept tail", "%s", Tail(ev.KeptTail))
		say("log", "%d files, %s, last written %s", ev.WALSegments.Files, Bytes(ev.WALSegments.Bytes),
			ev.LastWrite.UTC().Format(time.DateTime))
	}
	if ev.DBSize > 0 {
		say("database", "%s, index %d, revision %d, compacted %d", Bytes(ev.DBSize), ev.ConsistentIndex, ev.Revision,
			ev.CompactRevision)
		say("versions", "storage %s, cluster %s", OrUnknown(ev.StorageVersion), OrUnknown(ev.ClusterVersion))
		say("auth", "%t", ev.Auth)
	}
	members := func(role string, ms []wire.Member) {
		for _, m := range ms {
			say(role, "%s %s %s", m.ID, m.Name, strings.Join(m.PeerURLs, ","))
		}
	}
	members("voter", ev.Members.Voters)
	members("learner", ev.Members.Learners)
	for _, id := range ev.Members.Removed {
		say("removed", "%s", id)
	}
	for _, c := range ev.Members.Changes {
		say("change in log", "%s %s at entry %d, committed as far as known here: %t", c.Kind, c.ID, c.Index,
			c.Committed)
	}
	for _, al := range ev.Alarms {
		say("alarm", "%s for member %s", al.Type, al.MemberID)
	}
	for _, d := range ev.Damage {
		say("damage", "%s: %s", d.Where, d.Cause)
	}
	if len(ev.FromAPI) > 0 {
		say("from its API", "%s", strings.Join(ev.FromAPI, ", "))
	}
	if len(ev.Unknown) > 0 {
		say("unknown", "%s", strings.Join(ev.Unknown, ", "))
	}
}

func Tail(k datadir.KeptTail) string {
	if k.To == 0 {
		return "none: " + k.EndedBecause
	}
	return fmt.Sprintf("entries %d to %d: %s", k.From, k.To, k.EndedBecause)
}

// Key is a key as it is typed, quoted where a terminal could not show it.
func Key(key string) string {
	if q := strconv.Quote(key); q != `"`+key+`"` {
		return q
	}
	return key
}

// Change says what a log does to a key, with an "if" where a condition was attached.
func Change(w datadir.Write) (what, key string) {
	what, key = "put", Key(w.Key)
	if w.Deleted {
		what = "delete"
	}
	if w.If {
		what += " if"
	}
	if w.End != "" {
		key += " up to " + Key(w.End)
	}
	return what, key
}
