package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"testing"

	"filippo.io/age"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// long is an archive with a full snapshot at 100 and n segments of one entry each.
func long(t *testing.T, n uint64, to ...age.Recipient) *fixture {
	t.Helper()
	f := fixtureIn(t, newMemory(), to...)
	for range n {
		f.ship(t, f.segs[len(f.segs)-1], 1, to...)
	}
	return f
}

// ship writes a segment of some entries behind prev.
func (f *fixture) ship(t *testing.T, prev Object, n uint64, to ...age.Recipient) Object {
	t.Helper()
	h := header(f.t)
	last := prev.Last + n
	h.Checkpoints = []Checkpoint{{Index: last, Term: 2, Revision: int64(last), Time: written}}
	o, err := f.PutSegment(t.Context(), h, prev, entries(prev.Last+1, last, 2), to)
	if err != nil {
		t.Fatal(err)
	}
	f.segs = append(f.segs, o)
	return o
}

// leads reads the log up to an index as a restore would, and says what is wrong with it.
func (f *fixture) leads(ctx context.Context, c *Catalog, to uint64, keys ...age.Identity) error {
	p, ok := c.PathTo(to)
	if !ok || p.Last < to {
		return fmt.Errorf("a path to %d of %d", p.Last, to)
	}
	next := p.Full.Last + 1
	for seg, err := range f.Log(ctx, f.t, p.Segments, p.Full.Last, keys) {
		if err != nil {
			return err
		}
		for _, e := range seg.Entries {
			if e.GetIndex() < next {
				continue // the snapshot has it
			}
			if e.GetIndex() != next || string(e.GetData()) != fmt.Sprintf("entry %d", next) {
				return fmt.Errorf("entry %d says %q where %d belongs", e.GetIndex(), e.GetData(), next)
			}
			next++
		}
		if next > to {
			return nil
		}
	}
	return fmt.Errorf("the log ends before entry %d, %d was promised", next, to)
}

// Thousands of segments become a few objects, from which every moment is read as before,
// encrypted ones too, though whoever merges has no key; and shipping goes on from there.
func TestMerge(t *testing.T) {
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	f := long(t, 400, id.Recipient())
	end := f.segs[len(f.segs)-1]
	did, err := NewMerger(f.Store, f.t).Run(t.Context())
	if err != nil || did.Objects < 384 {
		t.Fatalf("%+v, %v", did, err)
	}
	c := f.catalog(t)
	if len(c.Segments) > 30 || len(c.Strange) > 0 {
		t.Errorf("%d objects are left of 403: %+v", len(c.Segments), c.Strange)
	}
	for _, to := range []uint64{101, 115, 131, 200, 386, 387, end.Last} {
		if err := f.leads(t.Context(), c, to, id); err != nil {
			t.Errorf("to %d: %v", to, err)
		}
	}
	if err := f.leads(t.Context(), c, 200); !Is(err, Locked) {
		t.Errorf("without a key: %v", err)
	}
	if a, err := f.Audit(t.Context(), f.t, nil); err != nil || !a.Sound() || a.Last != end.Last {
		t.Errorf("%+v, %v", a, err)
	}
	head, _ := c.Head()
	_, hash, err := f.Verify(t.Context(), f.t, head)
	if err != nil || hash != end.Hash {
		t.Fatalf("a shipper goes on from %v, %v; expected the last segment", head, err)
	}
	// What was listed before it was merged is still read.
	if h, err := f.ReadHeader(t.Context(), f.t, f.segs[50]); err != nil || h.First != f.segs[50].First {
		t.Errorf("a header of before: %+v, %v", h, err)
	}
	if s, err := f.ReadSegment(t.Context(), f.t, f.segs[50], []age.Identity{id}); err != nil || len(s.Entries) != 1 {
		t.Errorf("a segment of before: %+v, %v", s, err)
	}
	if data, err := f.small(t.Context(), markerKey); err != nil || !bytes.Contains(data, []byte(`"v": 2`)) {
		t.Errorf("the first release would take it for its own: %s, %v", data, err)
	}
	if did, err = NewMerger(f.Store, f.t).Run(t.Context()); err != nil || did.Objects != 0 {
		t.Errorf("again: %+v, %v", did, err)
	}
}

// breaking is a bucket that stops in the middle of anything.
type breaking struct {
	bucket
	left int
}

var errBroken = errors.New("pulled the plug")

func (b *breaking) step() error {
	if b.left--; b.left < 0 {
		return errBroken
	}
	return nil
}

func (b *breaking) put(ctx context.Context, key string, body io.Reader) error {
	if err := b.step(); err != nil {
		return err
	}
	return b.bucket.put(ctx, key, body)
}

func (b *breaking) get(ctx context.Context, key string, from, n int64) (io.ReadCloser, int64, error) {
	if err := b.step(); err != nil {
		return nil, 0, err
	}
	return b.bucket.get(ctx, key, from, n)
}

func (b *breaking) remove(ctx context.Context, keys []string) error {
	for _, key := range keys {
		if err := b.step(); err != nil {
			return err
		}
		if err := b.bucket.remove(ctx, []string{key}); err != nil {
			return err
		}
	}
	return nil
}

// Whatever was shipped by however many at once, merged and cut short wherever: each index is
// read with the same entries as before.
func TestMergeRandom(t *testing.T) {
	seed := rand.Uint64()
	if s := os.Getenv("SEED"); s != "" {
		fmt.Sscan(s, &seed)
	}
	t.Logf("SEED=%d", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	for round := range 3 {
		f := fixtureIn(t, newMemory())
		heads := []Object{f.segs[2]}
		for range 20 {
			for range r.IntN(60) {
				i := r.IntN(len(heads))
				heads[i] = f.ship(t, heads[i], 1+r.Uint64N(3))
			}
			switch r.IntN(6) {
			case 0: // another ships too, from where it was last, or as if it were late
				heads = append(heads, f.segs[len(f.segs)-1-r.IntN(min(len(f.segs), 30))])
			case 1:
				heads = heads[r.IntN(len(heads)):][:1]
			}
			whole := f.Store
			f.Store = &Store{loc: whole.loc, b: &breaking{whole.b, r.IntN(400)}}
			if _, err := NewMerger(f.Store, f.t).Run(t.Context()); err != nil && !errors.Is(err, errBroken) {
				t.Fatalf("round %d: %v", round, err)
			}
			f.Store = whole
		}
		last := uint64(0)
		for _, o := range f.segs {
			last = max(last, o.Last)
		}
		for range 2 {
			c := f.catalog(t)
			for to := uint64(101); to <= last; to += 1 + r.Uint64N(60) {
				if err := f.leads(t.Context(), c, to); err != nil {
					t.Fatalf("round %d, to %d of %d: %v", round, to, last, err)
				}
			}
			if err := f.leads(t.Context(), c, last); err != nil {
				t.Fatalf("round %d, to the end: %v", round, err)
			}
			if _, err := NewMerger(f.Store, f.t).Run(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		t.Logf("%d segments are %d objects", len(f.segs), len(f.catalog(t).Segments))
	}
}

// Of a merged object that is damaged in the middle, what lies before is still read.
func TestMergedDamage(t *testing.T) {
	f := fixtureIn(t, newMemory())
	noise := rand.New(rand.NewPCG(1, 2))
	for range 300 { // two blocks of zstd's and more
		prev, data := f.segs[len(f.segs)-1], make([]byte, 2000)
		for i := range data {
			data[i] = byte(noise.Uint32())
		}
		raw, err := proto.Marshal(&raftpb.Entry{Index: proto.Uint64(prev.Last + 1), Term: proto.Uint64(2), Data: data})
		if err != nil {
			t.Fatal(err)
		}
		o, err := f.PutSegment(t.Context(), header(f.t), prev, []Entry{{prev.Last + 1, 2, raw}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		f.segs = append(f.segs, o)
	}
	if _, err := NewMerger(f.Store, f.t).Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	c := f.catalog(t)
	large := c.Segments[0]
	m := f.b.(*memory)
	data := []byte(m.objects[large.Key])
	data[len(data)*2/3] ^= 1
	m.objects[large.Key] = string(data)

	read := func(c *Catalog) (last uint64, err error) {
		p, _ := c.PathTo(0)
		for seg, err := range f.Log(t.Context(), f.t, p.Segments, p.Full.Last, nil) {
			if err != nil {
				return last, err
			}
			last = seg.Header.Last
		}
		return last, nil
	}
	good, err := read(c)
	if !Is(err, Damaged) || good < large.First+(large.Last-large.First)/2 {
		t.Fatalf("%d of %d entries are read, %v", good-large.First+1, large.Last-large.First+1, err)
	}
	var bad Bad
	bad.Behind(large, good, err)
	if last, err := read(c.Except(bad)); err != nil || last != good || bad.Last() != large.Last {
		t.Errorf("the rest of it set aside: up to %d, %v; expected %d", last, err, good)
	}
}

// keeping is a bucket that lets nobody delete.
type keeping struct{ bucket }

func (keeping) remove(context.Context, []string) error {
	return &Error{Unreachable, "x", &answer{status: 403, code: "AccessDenied"}}
}

// Where nothing may be deleted, merging stops by itself: it would only take room.
func TestMergeKept(t *testing.T) {
	f := long(t, 100)
	f.b = keeping{f.b}
	before := len(f.catalog(t).Segments)
	for range 3 {
		if _, err := NewMerger(f.Store, f.t).Run(t.Context()); !errors.Is(err, ErrKept) {
			t.Fatal(err)
		}
	}
	c := f.catalog(t)
	if n := len(c.Segments); n != before+1 {
		t.Errorf("%d objects more", n-before)
	}
	if err := f.leads(t.Context(), c, f.segs[len(f.segs)-1].Last); err != nil {
		t.Error(err)
	}
}
