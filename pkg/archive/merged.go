package archive

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"filippo.io/age"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
)

// KindMerged is an object that holds neighbouring segments, byte for byte: so each keeps its
// hash, and what follows it names the last one's as before. Nothing is decrypted for it.
const KindMerged = "merged"

// contained is a segment as it was written, and its hash was compared.
type contained struct {
	header Header
	hash   Hash
	raw    []byte   // all of it
	body   []byte   // the part of raw behind the header, without the hash
	opened *Segment // where that was done already
}

// parseSegment reads a segment's bytes.
func parseSegment(what string, raw []byte) (c contained, err error) {
	if len(raw) < overhead {
		return c, &Error{Damaged, what, fmt.Errorf("%d bytes, an object has %d at least", len(raw), overhead)}
	}
	in := bytes.NewReader(raw[:len(raw)-sha256.Size])
	p, herr := readHeader(what, in)
	// That its bytes are the right ones goes first.
	if c.hash = sha256.Sum256(raw[:len(raw)-sha256.Size]); !bytes.Equal(c.hash[:], raw[len(raw)-sha256.Size:]) {
		return c, errors.Join(&Error{Damaged, what, fmt.Errorf("SHA-256 %s…, its end says %x…", c.hash.Short(),
			raw[len(raw)-sha256.Size:][:8])}, herr)
	}
	c.header, c.raw, c.body = p.header, raw, raw[len(raw)-sha256.Size-in.Len():len(raw)-sha256.Size]
	return c, herr
}

// entries unpacks a segment.
func (c contained) entries(what string, keys []age.Identity) (Segment, error) {
	if c.opened != nil {
		return *c.opened, nil
	}
	out := Segment{Header: c.header, Hash: c.hash}
	err := readBody(what, c.header, bytes.NewReader(c.body), keys, func(h Header, body io.Reader) (err error) {
		if out.Entries, err = readEntries(h, body); err != nil {
			return &Error{Damaged, what, err}
		}
		return nil
	})
	if err != nil {
		return Segment{}, err
	}
	return out, nil
}

// writeContained puts a segment into a merged object's body: without its hash, which the next
// one names. It cannot be compressed, and is a third of a small one.
func writeContained(w io.Writer, raw []byte) error {
	raw = raw[:len(raw)-sha256.Size]
	if _, err := w.Write(binary.AppendUvarint(nil, uint64(len(raw)))); err != nil {
		return err
	}
	_, err := w.Write(raw)
	return err
}

func lengthContained(raw []byte) int64 {
	n := len(raw) - sha256.Size
	return int64(len(binary.AppendUvarint(nil, uint64(n))) + n)
}

// readContained reads the next segment, whose hash is still to be compared; io.EOF behind the last.
// all is the size of the whole body.
func readContained(in *bufio.Reader, all int64) (raw []byte, err error) {
	size, err := binary.ReadUvarint(in)
	if errors.Is(err, io.EOF) {
		return nil, io.EOF
	}
	if err == nil && size > uint64(limits.SegmentSize.Most) {
		err = limits.SegmentSize.Err()
	}
	if err == nil && size > uint64(all) {
		err = io.ErrUnexpectedEOF
	}
	if err == nil {
		raw = make([]byte, size, size+sha256.Size) // a buffer that grows would take three times as much
		_, err = io.ReadFull(in, raw)
	}
	if err != nil {
		return nil, fmt.Errorf("a segment of %d bytes: %w", size, noEnd(err))
	}
	sum := sha256.Sum256(raw)
	return append(raw, sum[:]...), nil
}

// noEnd is an error of what ends too early.
func noEnd(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// errEnoughRead ends the reading of an object of which the rest is not needed.
var errEnoughRead = errors.New("enough was read")

// contents gives the segments of an object of the log in their order: itself, or those that
// it holds. Each has the right hash and follows the one before. No key is needed. use says
// whether it wants more. An object that was merged meanwhile is read where it lies now.
// The header is the object's own.
func (s *Store) contents(ctx context.Context, t Timeline, o Object, use func(contained) (more bool, err error)) (Header,
	error) {
	h, err := s.unpack(ctx, t, o, use)
	if !Is(err, Missing) {
		return h, err
	}
	in, merr := s.mergedInto(ctx, t, o)
	if merr != nil || in.Key == "" {
		return h, errors.Join(err, merr)
	}
	var all row
	begun := false
	_, err = s.unpack(ctx, t, in, func(c contained) (bool, error) {
		if begun = begun || o.beginsWith(c); !begun {
			return true, nil
		}
		all.add(c)
		h = c.header
		more, err := use(c)
		return more && c.hash.Short() != o.Self, err
	})
	if o.Kind == KindMerged {
		h = all.merged()
	}
	return h, err
}

func (o Object) beginsWith(c contained) bool {
	return c.header.First == o.First && c.header.Prev.Short() == o.Prev
}

// mergedInto finds the merged object that has taken one in; its Key is "" where there is none.
func (s *Store) mergedInto(ctx context.Context, t Timeline, o Object) (Object, error) {
	var all []Object
	err := s.list(ctx, t.dir()+"log/", logKey(t, o.First-min(o.First, spanMost)), func(key string, size int64) {
		if m, ok := parseKey(key, size); ok && m.Kind == KindMerged && m.Key != o.Key && m.First <= o.First &&
			m.Last >= o.Last {
			all = append(all, m)
		}
	})
	if err != nil {
		return Object{}, err
	}
	for _, m := range all {
		begins, ends := false, false
		_, err := s.unpack(ctx, t, m, func(c contained) (bool, error) {
			begins = begins || o.beginsWith(c)
			ends = begins && c.hash.Short() == o.Self
			return !ends && c.header.Last < o.Last, nil
		})
		if err != nil && !Is(err, Damaged, Foreign, Missing) {
			return Object{}, err
		}
		if ends {
			return m, nil
		}
	}
	return Object{}, nil
}

// unpack is contents without looking elsewhere. The header is the object's own.
func (s *Store) unpack(ctx context.Context, t Timeline, o Object, use func(contained) (more bool, err error)) (Header,
	error) {
	r, size, err := s.read(ctx, o.Key, 0, -1)
	if err != nil {
		return Header{}, err
	}
	defer r.Close()
	if o.Kind == KindMerged {
		p, err := readObject(o.Key, r, size, nil, func(h Header, body io.Reader) error {
			if err := o.matches(t, h); err != nil {
				return err
			}
			return unpackMerged(t, o, h, body, use)
		})
		if errors.Is(err, errEnoughRead) {
			err = nil
		}
		return p.header, s.storeError(o.Key, err)
	}
	if o.Size > 0 && size > max(o.Size, limits.ReadAhead.Most) { // it may be one of many that are read ahead
		return Header{}, &Error{Unreachable, o.Key, fmt.Errorf("it was listed with %d bytes, and comes with %d: %w",
			o.Size, size, limits.ReadAhead.Err())}
	}
	raw, err := readRaw(o.Key, r, size)
	if err != nil {
		return Header{}, s.storeError(o.Key, err)
	}
	c, err := parseSegment(o.Key, raw)
	if err != nil {
		return c.header, err
	}
	if err := o.matchesHash(t, parsed{c.header, c.hash}); err != nil {
		return c.header, err
	}
	_, err = use(c)
	return c.header, err
}

// readRaw reads a whole object, for which no more room is made than there are bytes.
func readRaw(what string, r io.Reader, size int64) ([]byte, error) {
	if err := limits.SegmentSize.Check(size); err != nil {
		return nil, &Error{Damaged, what, fmt.Errorf("%d bytes: %w", size, err)}
	}
	var raw bytes.Buffer
	if _, err := io.Copy(&raw, io.LimitReader(r, size)); err != nil {
		return nil, err
	}
	if int64(raw.Len()) != size {
		return nil, &Error{Damaged, what, fmt.Errorf("ends after %d of %d bytes", raw.Len(), size)}
	}
	return raw.Bytes(), nil
}

// unpackMerged gives what lies in a merged object's body. Each segment is proved by the one
// that follows it, the last one by the header.
func unpackMerged(t Timeline, o Object, h Header, body io.Reader, use func(contained) (bool, error)) error {
	in := bufio.NewReaderSize(body, 1<<16)
	at, prev, before := h.First, h.Prev, contained{}
	for n := 0; ; n++ {
		raw, err := readContained(in, h.Bytes)
		if err != nil && !errors.Is(err, io.EOF) {
			return &Error{Damaged, o.Key, fmt.Errorf("at entry %d: %w", at, err)}
		}
		var c contained
		if end := err != nil; !end {
			if c, err = parseSegment(o.Key, raw); err != nil {
				return err
			}
			if c.header.Prev != prev && n > 0 {
				return &Error{Damaged, o.Key, fmt.Errorf("the segment from entry %d on is not the one that the next "+
					"one names", before.header.First)}
			}
			if c.header.Kind != KindSegment || !t.Same(c.header.timeline()) || c.header.First != at ||
				c.header.Prev != prev {
				return &Error{Foreign, o.Key, fmt.Errorf("it holds a %s of %s from entry %d on, which does not "+
					"follow what is before it", c.header.Kind, c.header.timeline(), c.header.First)}
			}
		} else if at != h.Last+1 || prev != h.LastHash || n != h.Segments {
			return &Error{Damaged, o.Key, fmt.Errorf("it ends before entry %d with %d segments, its header says "+
				"behind %d with %d", at, n, h.Last, h.Segments)}
		}
		if n > 0 {
			if more, err := use(before); err != nil {
				return err
			} else if !more {
				return errEnoughRead
			}
		}
		if err != nil { // the end
			return nil
		}
		at, prev, before = c.header.Last+1, c.hash, c
	}
}
