package datadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// The parts of Evidence cross between processes, so they are of package wire.
type (
	Position   = wire.Position
	HardState  = wire.HardState
	Membership = wire.Membership
	Change     = wire.Change
	KeptTail   = wire.KeptTail
	Alarm      = wire.Alarm
	Segments   = wire.Segments
	Damage     = wire.Damage
)

// Kinds of Change.
const (
	ChangeAdd        = wire.ChangeAdd
	ChangeAddLearner = wire.ChangeAddLearner
	ChangePromote    = wire.ChangePromote
	ChangeRemove     = wire.ChangeRemove
	ChangeUpdate     = wire.ChangeUpdate
	ChangeJoint      = wire.ChangeJoint
)

// EvidenceV is the format of Evidence.
const EvidenceV = wire.DirEvidenceV

// Evidence is all that a member's directory says of itself, stopped or running, and how it is
// gathered.
type Evidence struct{ wire.DirEvidence }

// depth is how much of a directory is read.
type depth string

const (
	depthFields depth = "fields" // what Evidence names
	depthPages  depth = "pages"  // and every page of the database
	depthLog    depth = "log"    // the log alone: the database is in use
	depthDeath  depth = "death"  // the log, and whether the database that killed its reader can be read at all
	depthFile   depth = "file"   // a database or snapshot file, every page
	// depthFileFields: such a file, what Evidence names of it
	depthFileFields depth = "file-fields"
)

const readerFailed = "the reader failed: "

// diedOf is a panic over what was read.
func diedOf(p any) error {
	_, fault := p.(interface{ Addr() uintptr }) // debug.SetPanicOnFault
	return &childDied{fmt.Errorf(readerFailed+"%v", p), !fault}
}

// readEvidence reads a directory in this process; see Read for what it may do
// to the caller.
func readEvidence(dir string, how depth, from uint64) (ev Evidence, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	ev = newEvidence(dir)
	defer func() {
		if p := recover(); p != nil {
			err = diedOf(p)
		}
	}()
	switch how {
	case depthLog:
		return readLogEvidence(ev, from)
	case depthDeath:
		ev, err = readLogEvidence(ev, 0)
		ev.ReaderDied = !allRead(filepath.Join(dir, "member", "snap"))
		return ev, err
	case depthFile, depthFileFields:
		return readFileEvidence(ev, how == depthFile)
	}
	p := &parts{}
	info, err := read(Info{V: wire.V, Dir: dir}, p)
	if err != nil {
		return ev, err
	}
	ev.Class, ev.Reason, ev.SelfRemoved, ev.LastWrite = info.Class, info.Reason, info.SelfRemoved, info.LastWrite
	ev.fillLog(p.log, p.logErr)
	ev.fillDB(p.db, p.dbErr)
	if ev.Class == wire.ClassPart && len(ev.Damage) == 0 {
		ev.damaged("directory", ev.Reason)
	}
	if how == depthPages && p.db != nil && p.db.size > 0 && p.dbErr == nil && p.db.locked == 0 {
		before := len(ev.Damage)
		if err := ev.fillPages(p.db.path); err != nil {
			return ev, err
		}
		if len(ev.Damage) > before {
			ev.Class = wire.ClassPart
		}
	}
	if p.ahead && ev.Class == wire.ClassWhole {
		ev.endAtDatabase()
	}
	return ev, nil
}

// endAtDatabase lets a database that is ahead of its log count in the choice of the newest copy.
// Whatever the log has above it is of an older term, and was never committed.
func (ev *Evidence) endAtDatabase() {
	ev.LastEntry, ev.LogFrom = Position{Term: ev.ConsistentTerm, Index: ev.ConsistentIndex}, ev.ConsistentIndex
	ev.KeptTail, ev.Members.Changes = KeptTail{EndedBecause: "the database is ahead of the log"}, []Change{}
}

func (ev *Evidence) fillPages(path string) error {
	causes, err := checkPages(path)
	for _, cause := range causes {
		ev.damaged("database", cause)
	}
	ev.PagesChecked = err == nil
	return err
}

// allRead: each database in dir gives its bytes to the last. Where a disk fails it does not.
func allRead(dir string) bool {
	files, err := filepath.Glob(filepath.Join(text.Literal(dir), "*db"))
	for _, name := range files {
		err = errors.Join(err, readToEnd(name))
	}
	return err == nil && len(files) > 0
}

func readToEnd(file string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(io.Discard, f)
	return err
}

func newEvidence(dir string) Evidence {
	return Evidence{wire.DirEvidence{V: EvidenceV, Dir: dir, FromAPI: []string{}, Unknown: []string{},
		Alarms: []Alarm{}, RootUsers: []string{}, Damage: []Damage{},
		Members: Membership{Voters: []wire.Member{}, Learners: []wire.Member{}, Removed: []wire.ID{},
			Changes: []Change{}}}}
}

// dbFields are those that only the database knows.
var dbFields = []string{"memberName", "consistentIndex", "consistentTerm", "revision", "compactRevision", "members",
	"selfRemoved", "alarms", "auth", "rootUsers", "dbSize", "storageVersion", "clusterVersion"}

// readLogEvidence is for a log whose database is not to be read here: that of a
// running member, or of one that killed its reader. It is read from entry from on.
func readLogEvidence(ev Evidence, from uint64) (Evidence, error) {
	scan := func() (*walLog, error) { return newWalLog(math.MaxUint64).scan(walDir(ev.Dir), from) }
	log, err := scan()
	for range 3 { // a running etcd purges old files between our list and our open
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
		log, err = scan()
	}
	if err != nil && !isDamage(err) {
		return ev, fmt.Errorf("read the log: %w", err)
	}
	ev.fillLog(log, err)
	ev.Unknown = append(ev.Unknown, dbFields...)
	return ev, nil
}

// readFileEvidence is for a database that lies alone: a snapshot file.
func readFileEvidence(ev Evidence, pages bool) (Evidence, error) {
	d, err := readDB(ev.Dir)
	if err == nil && !d.exists {
		return ev, fmt.Errorf("read %s: %w", ev.Dir, fs.ErrNotExist)
	}
	if err != nil && !isDamage(err) {
		return ev, fmt.Errorf("read the database: %w", err)
	}
	if d.locked != 0 {
		return ev, fmt.Errorf("%s was not read, because a running process writes to it", ev.Dir)
	}
	ev.fillDB(d, err)
	ev.DBFile, ev.LastWrite = ev.Dir, d.modTime
	if pages && err == nil {
		err := ev.fillPages(ev.Dir)
		return ev, err
	}
	return ev, nil
}

func (ev *Evidence) damaged(where, cause string) {
	ev.Damage = append(ev.Damage, Damage{Where: where, Cause: cause})
}

func (ev *Evidence) fillLog(l *walLog, err error) {
	if l == nil || len(l.files) == 0 && err == nil {
		return
	}
	ev.MemberID, ev.ClusterID = wire.ID(l.member), wire.ID(l.cluster)
	ev.LastEntry, ev.LogFrom = Position{Term: l.tail.term, Index: l.tail.index}, l.tail.since()
	ev.HardState = HardState{Term: l.hard.GetTerm(), Commit: l.hard.GetCommit()}
	ev.WALSegments = Segments{Files: len(l.files), Bytes: l.bytes, Broken: l.broken}
	if n := len(l.files); n > 0 {
		ev.WALSegments.First, ev.WALSegments.Last = l.files[0], l.files[n-1]
	}
	ev.Torn = l.torn
	end := "the log ends"
	switch {
	case err != nil:
		end = err.Error()
		ev.damaged("log", end)
	case l.torn:
		end = "the last record is cut off"
	}
	switch s := l.newest(); {
	case l.skipped > 0:
		ev.Unknown, ev.KeptTail.EndedBecause = append(ev.Unknown, "snapshot", "keptTail"), end
	case s == nil:
		ev.KeptTail.EndedBecause = "no snapshot record at or below the commit"
		return
	default:
		ev.Snapshot = Position{Term: s.GetTerm(), Index: s.GetIndex()}
		ev.KeptTail = l.tail.kept(s.GetIndex(), s.GetTerm(), end)
	}
	if ev.LastWrite.IsZero() {
		ev.LastWrite = l.lastWrite
	}
	for _, c := range l.tail.changes {
		c.Committed = c.Index <= ev.HardState.Commit
		ev.Members.Changes = append(ev.Members.Changes, c)
	}
}

func (ev *Evidence) fillDB(d *database, err error) {
	if d == nil || !d.exists {
		return
	}
	ev.DBFile, ev.DBSize = strings.TrimPrefix(strings.TrimPrefix(d.path, ev.Dir), "/"), d.size
	if err != nil {
		ev.damaged("database", err.Error())
	}
	if d.locked != 0 || err != nil || d.size == 0 {
		ev.Unknown = append(ev.Unknown, dbFields...)
		return
	}
	ev.ConsistentIndex, ev.ConsistentTerm = d.consistentIndex, d.term
	ev.Revision, ev.CompactRevision = d.revision, d.compactRevision
	ev.Auth, ev.StorageVersion, ev.ClusterVersion = d.auth, d.storageVersion, d.clusterVersion
	ev.Alarms, ev.RootUsers = append(ev.Alarms, d.alarms...), append(ev.RootUsers, d.rootUsers...)
	for _, odd := range d.odd {
		ev.damaged("database", odd)
	}
	ev.fillMembers(d.members)
	for id := range d.removed {
		ev.Members.Removed = append(ev.Members.Removed, id)
	}
	sortIDs(ev.Members.Removed)
	// Older changes are in the list already.
	above := ev.Members.Changes[:0]
	for _, c := range ev.Members.Changes {
		if c.Index > d.consistentIndex {
			above = append(above, c)
		}
	}
	ev.Members.Changes = above
}

func (ev *Evidence) fillMembers(ms []wire.Member) {
	for _, m := range ms {
		if m.ID == ev.MemberID {
			ev.MemberName = m.Name
		}
		if m.Learner {
			ev.Members.Learners = append(ev.Members.Learners, m)
		} else {
			ev.Members.Voters = append(ev.Members.Voters, m)
		}
	}
}
