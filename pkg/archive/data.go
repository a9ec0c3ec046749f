package archive

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"filippo.io/age"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
)

// entriesAhead bounds the room that is made for as many entries as a header names.
const entriesAhead = 1 << 16

// Entry is one of etcd's log, as that holds it: Data is a raftpb.Entry, encoded.
type Entry struct {
	Index, Term uint64
	Data        []byte
}

// PutSegment writes entries, which must be consecutive, as a segment that
// follows prev. Kind, First, Last, LastTerm, Prev and Bytes of h are set here.
// The object returned is durable. Exists is no error where it is the very same.
func (s *Store) PutSegment(ctx context.Context, h Header, prev Object, entries []Entry, to []age.Recipient) (Object,
	error) {
	var buf bytes.Buffer
	o, err := segment(&buf, h, prev, entries, to)
	if err != nil {
		return Object{}, err
	}
	return o, s.putOnce(ctx, o.Key, &buf)
}

// putOnce takes what is there already for written: its name holds its hash.
func (s *Store) putOnce(ctx context.Context, key string, from io.Reader) error {
	if err := s.put(ctx, key, from); err != nil && !Is(err, Exists) {
		return err
	}
	return nil
}

// Segment is a segment that was read and verified.
type Segment struct {
	Header  Header
	Hash    Hash
	Entries []*raftpb.Entry
}

// ReadSegment reads and verifies a segment of t; zero with every error. Of a merged object
// it gives all entries at once: Log gives them a segment at a time.
func (s *Store) ReadSegment(ctx context.Context, t Timeline, o Object, keys []age.Identity) (Segment, error) {
	var out Segment
	h, err := s.contents(ctx, t, o, func(c contained) (bool, error) {
		seg, err := c.entries(o.Key, keys)
		out.Hash, out.Entries = seg.Hash, append(out.Entries, seg.Entries...)
		return true, err
	})
	if err != nil {
		return Segment{}, err
	}
	out.Header = h
	return out, nil
}

func readEntries(h Header, body io.Reader) ([]*raftpb.Entry, error) {
	in := bufio.NewReader(body)
	out := make([]*raftpb.Entry, 0, min(h.Last-h.First+1, entriesAhead))
	var data []byte // one for all: decoding copies
	var term, size uint64
	for next := h.First; ; next++ {
		n, err := binary.ReadUvarint(in)
		if errors.Is(err, io.EOF) {
			if next != h.Last+1 || term != h.LastTerm {
				return nil, fmt.Errorf("it ends before entry %d in term %d, its header says at %d in term %d", next,
					term, h.Last, h.LastTerm)
			}
			return out, nil
		}
		if err != nil {
			return nil, err
		}
		// The header was held against the limits.
		if next > h.Last || n > uint64(h.Bytes)-size {
			return nil, fmt.Errorf("entry %d of %d bytes, its header says %d bytes up to entry %d", next, n, h.Bytes,
				h.Last)
		}
		size += n
		data = slices.Grow(data[:0], int(n))[:n]
		if _, err := io.ReadFull(in, data); err != nil {
			return nil, fmt.Errorf("entry %d: %w", next, err)
		}
		e := &raftpb.Entry{}
		if err := proto.Unmarshal(data, e); err != nil {
			return nil, fmt.Errorf("entry %d: %w", next, err)
		}
		if e.GetIndex() != next || e.GetTerm() < term {
			return nil, fmt.Errorf("entry %d of term %d where %d of term %d or later belongs", e.GetIndex(),
				e.GetTerm(), next, term)
		}
		term = e.GetTerm()
		out = append(out, e)
	}
}

// PutFull writes a database, as `etcdctl snapshot save` would without its
// checksum, of h.Bytes bytes and at entry h.Last. It is streamed. Kind, First and
// Prev of h are set here; everything else must be the content's own (I10: a
// name proves nothing). The object returned is durable.
func (s *Store) PutFull(ctx context.Context, h Header, db io.Reader, to []age.Recipient) (Object, error) {
	h.Kind, h.First, h.Prev = KindFull, h.Last, Hash{}
	if t, err := s.manifest(ctx, h.Epoch, h.Branch); err == nil {
		h.Left = t.Left
		s.tend(ctx, t)
	}
	o := Object{Kind: KindFull, First: h.Last, Last: h.Last, Revision: h.Revision}
	// Not by its hash, which is known when all of it is written.
	o.Key = fmt.Sprintf("%sfull/%020d-%020d-%d.full", h.timeline().dir(), h.Last, h.Revision, h.Written.UnixMilli())
	r, w := io.Pipe()
	c := &countWriter{w: w}
	done := make(chan error, 1)
	go func() {
		var err error
		o.Hash, err = encode(c, h, to, func(w io.Writer) error {
			n, err := io.Copy(w, io.LimitReader(db, h.Bytes))
			if err == nil && n != h.Bytes {
				err = fmt.Errorf("%d bytes of %d", n, h.Bytes)
			}
			return err
		})
		w.CloseWithError(err)
		done <- err
	}()
	err := s.put(ctx, o.Key, r)
	r.CloseWithError(errors.New("the store took no more"))
	if rerr := <-done; err == nil && rerr != nil {
		err = rerr
	}
	if err != nil {
		return Object{}, fmt.Errorf("write a full snapshot: %w", err)
	}
	o.Size = c.n
	return o, nil
}

type countWriter struct {
	w io.Writer
	n int64
}

func (c *countWriter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.n += int64(n)
	return n, err
}

// ReadFull writes the database of a full snapshot of t to w, verified when it
// has returned without error, and not before.
func (s *Store) ReadFull(ctx context.Context, t Timeline, o Object, keys []age.Identity, w io.Writer) (Header, Hash,
	error) {
	var hash Hash
	h, err := s.readHashed(ctx, t, o, keys, &hash, func(_ Header, body io.Reader) error {
		_, err := io.Copy(w, body)
		return err
	})
	return h, hash, err
}

// ReadHeader reads an object's header alone: nothing of it is verified but that
// it is of t and of its name.
func (s *Store) ReadHeader(ctx context.Context, t Timeline, o Object) (Header, error) {
	r, _, err := s.read(ctx, o.Key, 0, min(o.Size, headerRange(o.Key)))
	if Is(err, Missing) && o.Kind != KindFull { // merged meanwhile?
		return s.contents(ctx, t, o, func(contained) (bool, error) { return true, nil })
	}
	if err != nil {
		return Header{}, err
	}
	defer r.Close()
	p, err := readHeader(o.Key, r)
	if err != nil {
		return Header{}, err
	}
	return p.header, o.matches(t, p.header)
}

// headerRange is how many bytes of an object are asked for to get its header.
func headerRange(key string) int64 {
	if strings.HasSuffix(key, ".seg") { // only these note thousands of moments
		return limits.ObjectHeader.Most + int64(overhead)
	}
	return limits.ArchiveDocument.Most
}

// Moments are all that an object notes. Of a merged one the header has a few, and the rest is
// in its segments: all of it is read.
func (s *Store) Moments(ctx context.Context, t Timeline, o Object) (out []Checkpoint, err error) {
	if o.Kind != KindMerged {
		h, err := s.ReadHeader(ctx, t, o)
		return h.Checkpoints, err
	}
	_, err = s.contents(ctx, t, o, func(c contained) (bool, error) {
		if err := limits.MergedMoments.Check(int64(len(out) + len(c.header.Checkpoints))); err != nil {
			return false, &Error{Damaged, o.Key, err}
		}
		out = append(out, c.header.Checkpoints...)
		return true, nil
	})
	return out, err
}

// Verify reads an object to its end and says whether its bytes are those that
// were written. It needs no key. The hash is the one that what follows the object names.
// Where the connection breaks it reads anew: who ships has to know before it goes on.
func (s *Store) Verify(ctx context.Context, t Timeline, o Object) (h Header, hash Hash, err error) {
	for range verifyTries {
		if h, hash, err = s.verify(ctx, t, o); !Is(err, Unreachable) || ctx.Err() != nil {
			break
		}
	}
	return h, hash, err
}

// verifyTries is how often an object is read whose connection breaks.
const verifyTries = 3

func (s *Store) verify(ctx context.Context, t Timeline, o Object) (Header, Hash, error) {
	var hash Hash
	if o.Kind != KindFull {
		h, err := s.contents(ctx, t, o, func(c contained) (bool, error) { hash = c.hash; return true, nil })
		return h, hash, err
	}
	h, err := s.readHashed(ctx, t, o, nil, &hash, func(Header, io.Reader) error { return nil })
	if Is(err, Locked) {
		err = nil // the hash was right: it is compared first
	}
	return h, hash, err
}

func (s *Store) readHashed(ctx context.Context, t Timeline, o Object, keys []age.Identity, hash *Hash,
	use func(Header, io.Reader) error) (Header, error) {
	r, size, err := s.read(ctx, o.Key, 0, -1)
	if err != nil {
		return Header{}, err
	}
	defer r.Close()
	p, err := readObject(o.Key, r, size, keys, use)
	*hash = p.hash
	if err == nil || Is(err, Locked) {
		if merr := o.matchesHash(t, p); merr != nil {
			return p.header, merr
		}
	}
	if err != nil {
		return p.header, s.storeError(o.Key, err)
	}
	return p.header, nil
}
