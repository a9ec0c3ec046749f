package archive

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"time"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
)

// Hash names an object: SHA-256 over everything before its last 32 bytes, which
// are that hash.
type Hash [sha256.Size]byte

func (h Hash) String() string { return hex.EncodeToString(h[:]) }

// Short is how it stands in an object's name.
func (h Hash) Short() string { return hex.EncodeToString(h[:8]) }

// MarshalText and UnmarshalText: hexadecimal.
func (h Hash) MarshalText() ([]byte, error) { return []byte(h.String()), nil }

func (h *Hash) UnmarshalText(b []byte) error {
	if len(b) != hex.EncodedLen(len(h)) {
		return fmt.Errorf("hash of %d characters, expected %d", len(b), hex.EncodedLen(len(h)))
	}
	_, err := hex.Decode(h[:], b)
	return err
}

// The two kinds of objects that hold data.
const (
	KindFull    = "full"
	KindSegment = "segment"
)

// Checkpoint says what was true when an entry had just been applied.
type Checkpoint struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// Revision that the member reported beside Index; what was being applied in
	// that moment may or may not be in it.
	Revision int64 `json:"revision"`
	// Time by the shipper's clock, never before that of an earlier checkpoint.
	Time time.Time `json:"time"`
	// Clock is what the clock said, where that was before: it had been ahead and was put
	// right, or is another machine's. Time is not exact there. Zero: the same as Time.
	Clock time.Time `json:"clock,omitzero"`
}

// Said is what the clock said.
func (c Checkpoint) Said() time.Time {
	if c.Clock.IsZero() {
		return c.Time
	}
	return c.Clock
}

// Header stands in plain text at the beginning of an object. It tells what the
// body is of, and nothing that is in it.
type Header struct {
	V    int    `json:"v"`
	Kind string `json:"kind"`
	// Epoch, ClusterID (hexadecimal) and Branch are the timeline's.
	Epoch     uint64 `json:"epoch"`
	ClusterID string `json:"clusterID"`
	Branch    string `json:"branch,omitempty"`
	// First and Last index of a segment's entries, both included. Of a full
	// snapshot both are the database's consistent index.
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
	// LastTerm is the term of entry Last.
	LastTerm uint64 `json:"lastTerm"`
	// LastSum tells entry Last from another of its index and term; "": not noted.
	LastSum string `json:"lastSum,omitempty"`
	// Prev is the object that this one follows: of a segment the segment that ends
	// at First-1, or the full snapshot at First-1. Of a full snapshot zero.
	Prev Hash `json:"prev"`
	// Segments that a merged object holds, and the hash of the last one, which is what
	// follows this object names.
	Segments int  `json:"segments,omitempty"`
	LastHash Hash `json:"lastHash,omitzero"`
	// Etcd is the minor that wrote and has to replay ("3.6").
	Etcd string `json:"etcd"`
	// Revision of a full snapshot, read out of its content.
	Revision int64 `json:"revision,omitempty"`
	// Bytes of the body before compression.
	Bytes int64 `json:"bytes"`
	// Encoding of the body, in the order it was applied: "zstd", then "age".
	Encoding    []string     `json:"encoding"`
	Checkpoints []Checkpoint `json:"checkpoints"`
	Written     time.Time    `json:"written"`
	// Left is the timeline's, in a full snapshot: so the data alone says where it comes from.
	Left *Left `json:"left,omitempty"`
}

const (
	magic = "ESHARCH1"
	// overhead is the least that an object has.
	overhead = len(magic) + 4 + sha256.Size
)

// timeline is where the object belongs.
func (h *Header) timeline() Timeline {
	return Timeline{Epoch: h.Epoch, ClusterID: h.ClusterID, Branch: h.Branch}
}

// check is asked before a body is written or unpacked.
func (h *Header) check() error {
	switch {
	case h.Kind == KindCompanion:
		if h.Epoch == 0 || h.ClusterID == "" || h.Bytes < 0 {
			return fmt.Errorf("epoch %d of cluster %q, %d bytes", h.Epoch, h.ClusterID, h.Bytes)
		}
		return limits.CompanionSize.Check(h.Bytes)
	case h.Kind != KindFull && h.Kind != KindSegment && h.Kind != KindMerged:
		return fmt.Errorf("kind %q", h.Kind)
	case h.Kind == KindMerged && h.Segments < 1:
		return errors.New("a merged object of no segments")
	case h.First == 0 || h.Last < h.First || h.LastTerm == 0 || h.Bytes < 0:
		return fmt.Errorf("entries %d to %d, term %d, %d bytes", h.First, h.Last, h.LastTerm, h.Bytes)
	case h.Kind == KindFull && h.First != h.Last:
		return fmt.Errorf("a full snapshot from %d to %d", h.First, h.Last)
	case h.Epoch == 0 || h.ClusterID == "":
		return fmt.Errorf("epoch %d of cluster %q", h.Epoch, h.ClusterID)
	case h.Kind == KindSegment && h.Last-h.First >= uint64(limits.SegmentEntries.Most):
		return limits.SegmentEntries.Err()
	case h.Kind == KindSegment:
		return limits.SegmentSize.Check(h.Bytes)
	}
	return nil
}

// parsed is an object that is being read.
type parsed struct {
	header Header
	hash   Hash
}

// readObject reads one object of size bytes: use is given header and plain body,
// of which nothing is proved before readObject has returned without error; what
// it made of them is to be thrown away otherwise. Errors are Damaged, Newer,
// Locked, those of r, and use's own.
func readObject(what string, r io.Reader, size int64, keys []age.Identity, use func(Header, io.Reader) error) (parsed,
	error) {
	if size < int64(overhead) {
		return parsed{}, &Error{Damaged, what, fmt.Errorf("%d bytes, an object has %d at least", size, overhead)}
	}
	sum := sha256.New()
	in := &counted{r: io.TeeReader(io.LimitReader(r, size-sha256.Size), sum)}
	p, err := readHeader(what, in)
	if err == nil {
		err = readBody(what, p.header, in, keys, use)
	}
	if errors.Is(err, errEnoughRead) {
		return p, err
	}
	// Whatever was made of it: that its bytes are the right ones goes first.
	if _, derr := io.Copy(io.Discard, in); derr != nil {
		return p, derr
	}
	if in.n != size-sha256.Size {
		return p, &Error{Damaged, what, fmt.Errorf("ends after %d of %d bytes", in.n, size)}
	}
	if herr := compareHash(what, r, sum, &p.hash); herr != nil {
		return p, errors.Join(herr, err)
	}
	return p, err
}

func compareHash(what string, r io.Reader, sum hash.Hash, to *Hash) error {
	var want Hash
	if _, err := io.ReadFull(r, want[:]); err != nil {
		return cutOff(what, fmt.Errorf("its hash is cut off: %w", err))
	}
	sum.Sum(to[:0])
	if *to != want {
		return &Error{Damaged, what, fmt.Errorf("SHA-256 %s…, its end says %s…", to.Short(), want.Short())}
	}
	return nil
}

type counted struct {
	r io.Reader
	n int64
}

func (c *counted) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n += int64(n)
	return n, err
}

// cutOff is damage, unless the store says that it did not give all (whole).
func cutOff(what string, err error) error {
	if e := new(Error); errors.As(err, &e) {
		return err
	}
	return &Error{Damaged, what, err}
}

func readHeader(what string, in io.Reader) (p parsed, err error) {
	start := make([]byte, len(magic)+4)
	if _, err := io.ReadFull(in, start); err != nil {
		return p, cutOff(what, err)
	}
	if string(start[:len(magic)]) != magic {
		return p, &Error{Damaged, what, fmt.Errorf("begins with %q, expected %q", start[:len(magic)], magic)}
	}
	n := binary.BigEndian.Uint32(start[len(magic):])
	if err := limits.ObjectHeader.Check(int64(n)); err != nil {
		return p, &Error{Damaged, what, fmt.Errorf("header of %d bytes: %w", n, err)}
	}
	head := make([]byte, n)
	if _, err := io.ReadFull(in, head); err != nil {
		return p, cutOff(what, err)
	}
	if err := decode(what, head, &p.header); err != nil {
		return p, err
	}
	if err := p.header.check(); err != nil {
		return p, &Error{Damaged, what, err}
	}
	return p, nil
}

func readBody(what string, h Header, in io.Reader, keys []age.Identity, use func(Header, io.Reader) error) error {
	body, enc := in, h.Encoding
	if len(enc) == 2 && enc[1] == "age" {
		enc = enc[:1]
		if len(keys) == 0 {
			return &Error{Locked, what, errors.New("it is encrypted; give the age identity that opens it")}
		}
		dec, err := age.Decrypt(in, keys...)
		if none := new(age.NoIdentityMatchError); errors.As(err, &none) {
			return &Error{Locked, what, err}
		} else if err != nil {
			return &Error{Damaged, what, err}
		}
		body = dec
	}
	if len(enc) != 1 || enc[0] != "zstd" {
		return &Error{Newer, what, fmt.Errorf("encoding %v, this release reads zstd, and zstd then age", h.Encoding)}
	}
	z := decoders.Get().(*zstd.Decoder)
	defer func() {
		if z.Reset(nil) == nil {
			decoders.Put(z)
		}
	}()
	if err := z.Reset(body); err != nil {
		return &Error{Damaged, what, err}
	}
	plain := &counted{r: io.LimitReader(z, h.Bytes+1)}
	if err := use(h, plain); err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, plain); err != nil {
		return &Error{Damaged, what, err}
	}
	if plain.n != h.Bytes {
		return &Error{Damaged, what, fmt.Errorf("a body of %d bytes, its header says %d", plain.n, h.Bytes)}
	}
	return nil
}
