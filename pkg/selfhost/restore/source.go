package restore

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sort"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/lists"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// SourcePrefix begins a seed's source that is an archive.
const SourcePrefix = "archive:"

// meant is what can only have been meant for a moment.
var meant = regexp.MustCompile(`^(?i)(latest|index|revision|rev|time):|^[0-9]{4}-[0-9]{2}-[0-9]{2}|^[0-9]{1,2}:[0-9]{2}`)

// ParseSource reads archive:URL[@MOMENT]; without a moment it is the latest. A folder may
// have an @ in its name: what follows the last one is a moment only where it reads as one.
func ParseSource(s string) (url string, to Target, err error) {
	rest, ok := strings.CutPrefix(s, SourcePrefix)
	if !ok {
		return "", to, fmt.Errorf("source %q: expected archive:URL[@MOMENT]", s)
	}
	url = rest
	if i := strings.LastIndex(rest, "@"); i >= 0 {
		at, err := ParseTarget(rest[i+1:])
		if err != nil && meant.MatchString(rest[i+1:]) {
			return "", to, err
		}
		if err == nil { // else it belongs to a folder's name
			url, to = rest[:i], at
		}
	}
	if _, err := archive.ParseURL(url); err != nil {
		return "", to, err
	}
	return url, to, nil
}

// SourceOf is what ParseSource reads.
func SourceOf(url string, to Target) string { return SourcePrefix + url + "@" + to.String() }

// flag is a moment as the command that was run takes it.
func (o *Options) flag(to Target) string {
	if o.AsSource {
		return "--from " + text.Word(SourceOf(o.Store.URL(), to))
	}
	return "--to " + text.Word(to.String())
}

// Forecast is what a restore would reach, by names and headers alone: nothing of it
// is verified.
type Forecast struct {
	Timeline archive.Timeline `json:"timeline"`
	Full     archive.Object   `json:"full"`
	Segments int              `json:"segments"`
	// End is the moment that would be reached. Of an index or a revision it is the last
	// checkpoint at or before it, so that a little more may come.
	End archive.Checkpoint `json:"end"`
	// Latest is where the timeline ends.
	Latest archive.Checkpoint `json:"latest"`
	// Beyond is an index behind a hole after Latest; 0: there is none.
	Beyond uint64 `json:"beyond,omitempty"`
	// Since is the entry from which the log leads to Latest without a hole; of the latest
	// moment it is looked for no further back than a little before the newest full snapshot.
	Since     uint64 `json:"since"`
	Encrypted bool   `json:"encrypted"`
	// Newest is the highest epoch in the archive, which the timeline need not be.
	Newest uint64 `json:"newest"`
	// Notes say what else is to be known of the moment.
	Notes lists.Of[string] `json:"notes,omitzero"`
	// Line are the clusters that the timeline is of and came from, itself first.
	Line lists.Of[string] `json:"line,omitzero"`
}

// Foresee says what Restore would reach with the same options; of those Store,
// Epoch and To are looked at. It reads a few headers and writes nothing.
func Foresee(ctx context.Context, o Options) (f Forecast, err error) {
	r := &restorer{o: &o, asked: o.To, looks: true}
	all, err := o.Store.Timelines(ctx)
	if err != nil {
		return f, err
	}
	if len(all) > 0 {
		f.Newest = all[len(all)-1].Epoch
	}
	c, err := r.timeline(ctx)
	if err != nil {
		return f, err
	}
	f.Timeline, f.Line = c.Timeline, lists.New(clustersOf(all, c.Timeline)...)
	if err := r.settle(ctx, c); err != nil {
		return f, err
	}
	f.Notes = lists.New(append(r.passed, r.notes...)...)
	p, err := r.path(ctx, c)
	if err != nil {
		return f, err
	}
	f.Full, f.Segments = p.Full, len(p.Segments)
	h, err := o.Store.ReadHeader(ctx, f.Timeline, p.Full)
	if err != nil {
		return f, err
	}
	f.Encrypted = slices.Contains(h.Encoding, "age")
	whole := p
	if o.To.Index > 0 { // its path ends there
		own := *c
		own.Fulls = []archive.Object{p.Full}
		whole, _ = own.PathTo(0)
	}
	f.Beyond = whole.Beyond
	f.Since = c.Since(whole.Last)
	if f.Latest, err = lastOf(ctx, o.Store, f.Timeline, whole); err != nil {
		return f, err
	}
	if f.End = f.Latest; o.To == (Target{}) {
		return f, nil
	}
	f.End, err = lastBefore(ctx, o.Store, f.Timeline, whole, o.To)
	return f, err
}

// lastOf is a path's end: the last entry, and the moment noted last.
func lastOf(ctx context.Context, s *archive.Store, t archive.Timeline, p archive.Path) (archive.Checkpoint, error) {
	objects := append([]archive.Object{p.Full}, p.Segments...)
	var out archive.Checkpoint
	for i := len(objects) - 1; i >= 0; i-- {
		h, err := s.ReadHeader(ctx, t, objects[i])
		if err != nil {
			return out, err
		}
		if out.Index == 0 {
			out.Index, out.Term = h.Last, h.LastTerm
		}
		if n := len(h.Checkpoints); n > 0 {
			out.Revision, out.Time = h.Checkpoints[n-1].Revision, h.Checkpoints[n-1].Time
			return out, nil
		}
	}
	return out, errors.New("read the archive: no moment is noted in it")
}

// lastBefore finds the last checkpoint at or before a moment, reading few of many headers.
func lastBefore(ctx context.Context, s *archive.Store, t archive.Timeline, p archive.Path,
	to Target) (best archive.Checkpoint, err error) {
	objects := append([]archive.Object{p.Full}, p.Segments...)
	marks := func(i int) []archive.Checkpoint {
		h, rerr := s.ReadHeader(ctx, t, objects[i])
		err = errors.Join(err, rerr)
		return h.Checkpoints
	}
	all := func(i int) []archive.Checkpoint {
		m, rerr := s.Moments(ctx, t, objects[i])
		err = errors.Join(err, rerr)
		return m
	}
	// The first object whose first moment, or that of one behind it, is past the target.
	end := sort.Search(len(objects), func(i int) bool {
		for ; i < len(objects) && err == nil; i++ {
			if m := marks(i); len(m) > 0 {
				return to.past(m[0])
			}
		}
		return true
	})
	for i := end - 1; i >= 0 && err == nil; i-- {
		for _, m := range all(i) {
			if !to.past(m) && m.Index > best.Index {
				best = m
			}
		}
		if best.Index > 0 {
			return best, err
		}
	}
	if err == nil {
		err = &wire.Refusal{Name: RefusedNothing, Found: fmt.Sprintf("%s has no moment at or before %s", t, to),
			Want: "a later one: `bootstrap archive list`"}
	}
	return best, err
}

// cut leaves out of a path what lies behind a time or a revision, as far as the segments'
// own moments tell. The first moment behind it stays, and one more: at a checkpoint's
// revision, a little of what made it may lie behind its entry.
func (r *restorer) cut(ctx context.Context, t archive.Timeline, p archive.Path) archive.Path {
	if r.o.To.Index > 0 || r.o.To == (Target{}) {
		return p
	}
	var err error
	marked := func(i int) (at int, past bool) {
		for ; i < len(p.Segments) && err == nil; i++ {
			var h archive.Header
			if h, err = r.o.Store.ReadHeader(ctx, t, p.Segments[i]); len(h.Checkpoints) > 0 {
				return i, r.o.To.past(h.Checkpoints[0])
			}
		}
		return i, true
	}
	end := sort.Search(len(p.Segments), func(i int) bool { _, past := marked(i); return past })
	end, _ = marked(end)
	end, _ = marked(end + 1)
	if err != nil || end >= len(p.Segments) {
		return p // who reads all of it finds out what is wrong
	}
	p.Segments = p.Segments[:end+1]
	p.Last = p.Segments[end].Last
	return p
}

// past says whether a checkpoint lies behind the moment.
func (t Target) past(c archive.Checkpoint) bool {
	switch {
	case t.Index > 0:
		return c.Index > t.Index
	case t.Revision > 0:
		return c.Revision > t.Revision
	}
	return !t.Time.IsZero() && c.Time.After(t.Time)
}
