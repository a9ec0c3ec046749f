package archive

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
)

// encode writes one object: header, then what body writes, compressed and, with
// recipients, encrypted, then the hash. h.V, h.Encoding are set here.
func encode(w io.Writer, h Header, to []age.Recipient, body func(io.Writer) error) (Hash, error) {
	h.V, h.Encoding = firstVersion, []string{"zstd"}
	if h.Kind == KindMerged {
		h.V = Version
	}
	if len(to) > 0 {
		h.Encoding = append(h.Encoding, "age")
	}
	if h.Checkpoints == nil {
		h.Checkpoints = []Checkpoint{}
	}
	if err := h.check(); err != nil {
		return Hash{}, fmt.Errorf("write an archive object: %w", err)
	}
	head, err := json.Marshal(h)
	if err != nil {
		return Hash{}, err
	}
	if err := cmp.Or(limits.ObjectHeader.Check(int64(len(head))), limits.DocumentItems.CheckJSON(head)); err != nil {
		return Hash{}, fmt.Errorf("write an archive object: %w", err)
	}
	sum := sha256.New()
	out := io.MultiWriter(w, sum)
	head = append(binary.BigEndian.AppendUint32([]byte(magic), uint32(len(head))), head...)
	if _, err := out.Write(head); err != nil {
		return Hash{}, err
	}
	if err := encodeBody(out, to, body); err != nil {
		return Hash{}, err
	}
	var hash Hash
	sum.Sum(hash[:0])
	_, err = w.Write(hash[:])
	return hash, err
}

func encodeBody(out io.Writer, to []age.Recipient, body func(io.Writer) error) (err error) {
	sink := io.WriteCloser(nopCloser{out})
	if len(to) > 0 {
		if sink, err = age.Encrypt(out, to...); err != nil {
			return fmt.Errorf("encrypt: %w", err)
		}
	}
	z := encoders.Get().(*zstd.Encoder)
	defer encoders.Put(z)
	z.Reset(sink)
	if err := body(z); err != nil {
		return errors.Join(err, z.Close())
	}
	return errors.Join(z.Close(), sink.Close())
}

// A merged object has thousands of segments, each compressed by itself: one of these for
// each would take longer than what it does.
var (
	encoders = sync.Pool{New: func() any {
		z, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
		if err != nil {
			panic(err) // of options that are always the same
		}
		return z
	}}
	decoders = sync.Pool{New: func() any {
		// Its own checksum says nothing that a SHA-256 does not, and would keep back what of a
		// damaged merged object is whole.
		z, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.IgnoreChecksum(true),
			zstd.WithDecoderMaxWindow(uint64(limits.ZstdWindow.Most)))
		if err != nil {
			panic(err)
		}
		return z
	}}
)

type nopCloser struct{ io.Writer }

func (nopCloser) Close() error { return nil }
