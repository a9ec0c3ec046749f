package archive

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io"

	"filippo.io/age"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
)

// PutLog writes many segments at once, as one merged object: what shipping and merging make of
// them in the end. It is for who makes long archives, to try what one of years takes. Each
// segment is a header, of which the same is set as by PutSegment, and its entries.
func (s *Store) PutLog(ctx context.Context, t Timeline, prev Object, level int, to []age.Recipient,
	segments func(yield func(Header, []Entry) bool)) (Object, error) {
	var all row
	var held [][]byte
	var err error
	for h, entries := range segments {
		var o Object
		var buf bytes.Buffer
		if o, err = segment(&buf, h, prev, entries, to); err != nil {
			return Object{}, err
		}
		h.Kind, h.First, h.Last, h.LastTerm, h.Prev = KindSegment, o.First, o.Last, entries[len(entries)-1].Term,
			prev.Hash
		if !all.add(contained{header: h, hash: o.Hash, raw: buf.Bytes()}) {
			return Object{}, fmt.Errorf("segment %d does not follow", o.First)
		}
		held, prev = append(held, buf.Bytes()), o
	}
	if err := s.raise(ctx); err != nil {
		return Object{}, err
	}
	h := all.merged()
	into := Object{Kind: KindMerged, Level: level, First: h.First, Last: h.Last, Prev: h.Prev.Short(),
		Self: h.LastHash.Short(), Hash: h.LastHash}
	into.Key = into.key(t)
	m := NewMerger(s, t)
	return into, m.write(ctx, into, h, func(w io.Writer) error {
		for _, raw := range held {
			if err := writeContained(w, raw); err != nil {
				return err
			}
		}
		return nil
	})
}

// segment writes entries, which must be consecutive, as a segment that follows prev.
func segment(w *bytes.Buffer, h Header, prev Object, entries []Entry, to []age.Recipient) (Object, error) {
	if len(entries) == 0 || entries[0].Index != prev.Last+1 {
		return Object{}, fmt.Errorf("write a segment: %d entries, the first must be %d", len(entries), prev.Last+1)
	}
	var body bytes.Buffer
	for i, e := range entries {
		if want := prev.Last + 1 + uint64(i); e.Index != want {
			return Object{}, fmt.Errorf("write a segment: entry %d, expected %d", e.Index, want)
		}
		body.Write(binary.AppendUvarint(body.AvailableBuffer(), uint64(len(e.Data))))
		body.Write(e.Data)
	}
	last := entries[len(entries)-1]
	h.Kind, h.First, h.Last, h.LastTerm = KindSegment, prev.Last+1, last.Index, last.Term
	h.Prev, h.Bytes = prev.Hash, int64(body.Len())
	hash, err := encode(w, h, to, func(w io.Writer) error { _, err := body.WriteTo(w); return err })
	if err = cmp.Or(err, limits.SegmentSize.Check(int64(w.Len()))); err != nil {
		return Object{}, err
	}
	o := Object{Kind: KindSegment, First: h.First, Last: h.Last, Hash: hash, Prev: h.Prev.Short(), Self: hash.Short(),
		Size: int64(w.Len())}
	o.Key = o.key(h.timeline())
	return o, nil
}
