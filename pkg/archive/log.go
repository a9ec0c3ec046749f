package archive

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"iter"

	"filippo.io/age"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
)

// logAtOnce is how many segments are read at the same time: not merged yet, an hour of log is
// thousands, and each costs a store's answer.
const logAtOnce = 16

// Log gives the segments of the log with entries above after, in their order: those of objects
// that follow each other, as a Path has them. Each was verified, and that it follows the one
// before, so that whoever has enough may stop anywhere. Each entry comes once. It ends with the
// first error, which names the object (Error.What). A few segments are in memory at a time,
// however long the log.
func (s *Store) Log(ctx context.Context, t Timeline, objects []Object, after uint64,
	keys []age.Identity) iter.Seq2[Segment, error] {
	return func(yield func(Segment, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel() // what is read ahead
		for len(objects) > 0 && objects[0].Last <= after {
			objects = objects[1:]
		}
		read := ahead(ctx, objects, s.opened(t, keys))
		var j joiner
		for i, o := range objects {
			end, ended := o.Last, false
			if i+1 < len(objects) {
				end = min(end, objects[i+1].First)
			}
			err := read(i, func(c contained) (bool, error) {
				if c.header.Last <= after {
					return true, nil
				}
				seg, err := c.entries(o.Key, keys)
				if err == nil {
					seg, err = j.join(o, seg)
				}
				if err != nil {
					return false, err
				}
				seg.Entries = above(seg.Entries, after)
				ended = len(seg.Entries) > 0 && !yield(seg, nil)
				return !ended && c.header.Last < end, nil
			})
			if ended {
				return
			}
			if err != nil {
				yield(Segment{}, err)
				return
			}
		}
	}
}

// joiner sees to it that segments follow each other.
type joiner struct {
	last Segment // given before, with all its entries
}

// join lets a segment of o follow: it names the one before it or, of a fork, says the same
// where both have an entry. Two logs that have one in common have all before it in common.
// What the one before had is left out.
func (j *joiner) join(o Object, seg Segment) (Segment, error) {
	before, all := j.last, seg
	at := before.Header.Last
	if j.last = all; at == 0 {
		return seg, nil
	}
	if seg.Header.First == at+1 && seg.Header.Prev == before.Hash {
		return seg, nil
	}
	if seg.Header.First > at || seg.Header.First < before.Header.First ||
		!proto.Equal(before.Entries[seg.Header.First-before.Header.First], seg.Entries[0]) {
		return seg, &Error{Foreign, o.Key, fmt.Errorf("its entry %d does not follow what is before it",
			seg.Header.First)}
	}
	seg.Entries = above(seg.Entries, at)
	return seg, nil
}

// EntrySum tells a log entry from another of its index and term: a member that is set back
// twice gives both twice. It is short, so that the header of what is encrypted tells nothing
// of its content. "" for a change of members, which may be written anew.
func EntrySum(e *raftpb.Entry) string {
	if e.GetType() != raftpb.EntryNormal {
		return ""
	}
	sum := sha256.Sum256(e.GetData())
	return hex.EncodeToString(sum[:2])
}

// above are the entries behind an index.
func above(all []*raftpb.Entry, index uint64) []*raftpb.Entry {
	for len(all) > 0 && all[0].GetIndex() <= index {
		all = all[1:]
	}
	return all
}

// opened reads an object, and unpacks it where it is one small segment: others are beside it.
func (s *Store) opened(t Timeline, keys []age.Identity) reader {
	return func(ctx context.Context, o Object, use func(contained) (bool, error)) error {
		_, err := s.contents(ctx, t, o, func(c contained) (bool, error) {
			if o.Kind == KindSegment && c.header.unpacked() <= limits.ReadAhead.Most {
				seg, err := c.entries(o.Key, keys)
				if err != nil {
					return false, err
				}
				c.opened = &seg
			}
			return use(c)
		})
		return err
	}
}

// unpacked is about the memory that a segment's entries take.
func (h *Header) unpacked() int64 {
	const emptyEntry = 128
	return h.Bytes + int64(h.Last-h.First+1)*emptyEntry
}

// reader gives the segments of an object.
type reader func(ctx context.Context, o Object, use func(contained) (more bool, err error)) error

// ahead reads objects that are one segment before they are asked for. What is merged, or not
// known to be small, comes as it is read.
func ahead(ctx context.Context, objects []Object, read reader) func(i int, use func(contained) (bool, error)) error {
	type answer struct {
		c   contained
		err error
	}
	answers, begun := make([]chan answer, len(objects)), 0
	return func(i int, use func(contained) (bool, error)) error {
		for ; begun < min(len(objects), i+logAtOnce); begun++ {
			o := objects[begun]
			if o.Kind == KindMerged || o.Size == 0 || o.Size > limits.ReadAhead.Most {
				continue
			}
			done := make(chan answer, 1)
			answers[begun] = done
			go func() {
				var a answer
				a.err = read(ctx, o, func(c contained) (bool, error) { a.c = c; return true, nil })
				done <- a
			}()
		}
		if answers[i] == nil {
			return read(ctx, objects[i], use)
		}
		a := <-answers[i]
		answers[i] = nil
		if a.err == nil {
			_, a.err = use(a.c)
		}
		return a.err
	}
}
