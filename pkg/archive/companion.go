package archive

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
)

// KindCompanion is an object beside the database: the files that a bare node needs to
// come back. It holds secrets and is never written unencrypted.
const KindCompanion = "companion"

const companions = "companions/"

var companionName = regexp.MustCompile(`^([0-9]{10})-([0-9]{13})-([0-9a-f]{16})\.companion$`)

// File is one file of a companion.
type File struct {
	Path string // absolute
	Mode int64
	Data []byte
}

// Companion names one by its object.
type Companion struct {
	Key     string    `json:"key"`
	Epoch   uint64    `json:"epoch"`
	Written time.Time `json:"written"`
	Size    int64     `json:"size"`
}

// ErrPlainCompanion: nobody was named who could open it.
var ErrPlainCompanion = errors.New("a companion holds the cluster's private keys and is only written encrypted: name " +
	"age recipients")

// PutCompanion writes files, encrypted to whom to names. Errors: ErrPlainCompanion; the store's.
func (s *Store) PutCompanion(ctx context.Context, t Timeline, files []File, to []age.Recipient) (Companion, error) {
	if len(to) == 0 {
		return Companion{}, ErrPlainCompanion
	}
	h := Header{Kind: KindCompanion, Epoch: t.Epoch, ClusterID: t.ClusterID, Written: time.Now().UTC()}
	var body, out bytes.Buffer
	w := tar.NewWriter(&body)
	for i, f := range files {
		if err := fits(i+1, f.Path, int64(len(f.Data))); err != nil {
			return Companion{}, fmt.Errorf("write a companion: %w", err)
		}
		if err := w.WriteHeader(&tar.Header{Name: f.Path, Mode: f.Mode, Size: int64(len(f.Data)),
			Format: tar.FormatPAX}); err != nil {
			return Companion{}, fmt.Errorf("write a companion: %s: %w", f.Path, err)
		}
		if _, err := w.Write(f.Data); err != nil {
			return Companion{}, fmt.Errorf("write a companion: %s: %w", f.Path, err)
		}
	}
	if err := w.Close(); err != nil {
		return Companion{}, fmt.Errorf("write a companion: %w", err)
	}
	h.Bytes = int64(body.Len())
	hash, err := encode(&out, h, to, func(w io.Writer) error { _, err := body.WriteTo(w); return err })
	if err != nil {
		return Companion{}, err
	}
	c := Companion{Epoch: t.Epoch, Written: h.Written, Size: int64(out.Len())}
	c.Key = fmt.Sprintf("%s%010d-%013d-%s.companion", companions, t.Epoch, h.Written.UnixMilli(), hash.Short())
	return c, s.put(ctx, c.Key, &out)
}

// Companions lists them, the newest last.
func (s *Store) Companions(ctx context.Context) ([]Companion, error) {
	out := []Companion{}
	err := s.list(ctx, companions, "", func(key string, size int64) {
		if m := companionName.FindStringSubmatch(path.Base(key)); m != nil {
			out = append(out, Companion{Key: key, Epoch: number(m[1]),
				Written: time.UnixMilli(int64(number(m[2]))).UTC(), Size: size})
		}
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(out, func(a, b Companion) int { return a.Written.Compare(b.Written) })
	return out, nil
}

// ReadCompanion is OpenCompanion without the header.
func (s *Store) ReadCompanion(ctx context.Context, c Companion, keys []age.Identity) ([]File, error) {
	_, files, err := s.OpenCompanion(ctx, c, keys)
	return files, err
}

// OpenCompanion reads one. Errors: Locked without the right key, Damaged, Foreign, the store's.
func (s *Store) OpenCompanion(ctx context.Context, c Companion, keys []age.Identity) (Header, []File, error) {
	r, size, err := s.read(ctx, c.Key, 0, -1)
	if err != nil {
		return Header{}, nil, err
	}
	defer r.Close()
	var files []File
	p, err := readObject(c.Key, r, size, keys, func(h Header, body io.Reader) (err error) {
		if h.Kind != KindCompanion || h.Epoch != c.Epoch {
			return &Error{Foreign, c.Key, fmt.Errorf("it is a %s of epoch %d", h.Kind, h.Epoch)}
		}
		if !slices.Contains(h.Encoding, "age") {
			return &Error{Foreign, c.Key, errors.New("it is not encrypted, so this program did not write it")}
		}
		if files, err = readFiles(body, h.Bytes); err != nil {
			return cutOff(c.Key, err)
		}
		return nil
	})
	if err != nil {
		return Header{}, nil, s.storeError(c.Key, err)
	}
	return p.header, files, nil
}

// readFiles unpacks a companion's body, which has left bytes.
func readFiles(body io.Reader, left int64) (files []File, err error) {
	seen := map[string]bool{}
	for t := tar.NewReader(body); ; {
		h, err := t.Next()
		if errors.Is(err, io.EOF) {
			return files, nil
		}
		if err == nil {
			err = fits(len(files)+1, h.Name, h.Size)
		}
		switch {
		case err != nil:
			return nil, err
		case h.Typeflag != tar.TypeReg:
			return nil, fmt.Errorf("%q is a link, a device or a folder; a companion has only files", h.Name)
		case seen[h.Name]:
			return nil, fmt.Errorf("it has %q twice", h.Name)
		case h.Size > left: // tar fills the holes of a sparse file
			return nil, fmt.Errorf("%q is larger than the rest of the companion", h.Name)
		}
		f := File{Path: h.Name, Mode: h.Mode, Data: make([]byte, h.Size)}
		if _, err := io.ReadFull(t, f.Data); err != nil {
			return nil, err
		}
		files, seen[h.Name], left = append(files, f), true, left-h.Size
	}
}

// fits holds the nth file of a companion against the limits.
func fits(n int, name string, size int64) error {
	if err := cmp.Or(limits.CompanionFiles.Check(int64(n)), limits.CompanionFile.Check(size),
		limits.CompanionPath.Check(int64(len(name))),
		limits.CompanionDepth.Check(int64(strings.Count(name, "/")))); err != nil {
		return fmt.Errorf("%.200q: %w", name, err)
	}
	return nil
}
