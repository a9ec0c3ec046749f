package archive

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

func (d *directory) put(ctx context.Context, key string, body io.Reader) error {
	return d.write(ctx, key, body, publish)
}

func (d *directory) replace(ctx context.Context, key string, data []byte) error {
	return d.write(ctx, key, bytes.NewReader(data), (*os.Root).Rename)
}

// temporary is the name of an object that is being written, here and by the first release.
var temporary = regexp.MustCompile(`\.[0-9a-f]+\.tmp$`)

// write makes a whole file beside the key, and then gives it its name.
func (d *directory) write(ctx context.Context, key string, body io.Reader, name func(r *os.Root, from,
	to string) error) error {
	r, err := d.open()
	if err != nil {
		return err
	}
	defer r.Close()
	if err := d.inhabited(r); err != nil {
		return err
	}
	if err := r.MkdirAll(path.Dir(key), 0o700); err != nil {
		return &Error{Unreachable, key, err}
	}
	var random [8]byte
	_, _ = rand.Read(random[:]) // never fails
	temp := fmt.Sprintf("%s.%x.tmp", key, random)
	defer r.Remove(temp) // renamed, it is not there any more
	if err := fill(ctx, r, temp, body); err != nil {
		return err
	}
	if err := name(r, temp, key); err != nil {
		if errors.Is(err, fs.ErrExist) {
			return &Error{Exists, key, err}
		}
		return &Error{Unreachable, key, err}
	}
	for at := path.Dir(key); ; at = path.Dir(at) {
		if err := syncFolder(r, at); err != nil {
			return &Error{Unreachable, key, err}
		}
		if at == "." {
			return nil
		}
	}
}

func fill(ctx context.Context, r *os.Root, name string, body io.Reader) error {
	f, err := r.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return &Error{Unreachable, name, err}
	}
	defer f.Close()
	from := &source{ctx: ctx, r: body}
	if _, err := io.Copy(f, from); err != nil {
		if from.err != nil {
			return from.err
		}
		return &Error{Unreachable, name, err}
	}
	// The umask may have taken the owner's rights too.
	if err := errors.Join(f.Chmod(0o600), f.Sync(), f.Close()); err != nil {
		return &Error{Unreachable, name, err}
	}
	return nil
}

// source tells an error of what is read from one of what is written, and ends with its context.
type source struct {
	ctx context.Context
	r   io.Reader
	err error
}

func (s *source) Read(p []byte) (int, error) {
	if s.err = s.ctx.Err(); s.err != nil {
		return 0, s.err
	}
	n, err := s.r.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		s.err = err
	}
	return n, err
}

var errNoFile = errors.New("it is a pipe or a device")

// openFile opens a regular file or a folder. A plain open of a pipe waits until somebody writes.
func openFile(r *os.Root, name string) (*os.File, error) {
	f, err := r.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	st, err := f.Stat()
	if err == nil && !st.Mode().IsRegular() && !st.IsDir() {
		err = errNoFile
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func syncFolder(r *os.Root, name string) error {
	f, err := openFile(r, name)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func (d *directory) get(_ context.Context, key string, from, n int64) (io.ReadCloser, int64, error) {
	r, err := d.open()
	if err != nil {
		return nil, 0, err
	}
	defer r.Close()
	f, err := openFile(r, key)
	if errors.Is(err, errNoFile) {
		return nil, 0, &Error{Damaged, key, err}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, &Error{Missing, key, err}
	}
	if err != nil {
		return nil, 0, &Error{Unreachable, key, err}
	}
	st, err := f.Stat()
	switch {
	case err != nil:
	case st.IsDir():
		return nil, 0, errors.Join(&Error{Missing, key, errors.New("a directory")}, f.Close())
	default:
		_, err = f.Seek(from, io.SeekStart)
	}
	if err != nil {
		return nil, 0, errors.Join(&Error{Unreachable, key, err}, f.Close())
	}
	if n <= 0 {
		return f, st.Size(), nil
	}
	return part{io.LimitReader(f, n), f}, st.Size(), nil
}

// part is some bytes of an object, which closes the whole.
type part struct {
	io.Reader
	io.Closer
}

func (d *directory) remove(ctx context.Context, keys []string) error {
	r, err := d.open()
	if err != nil {
		return err
	}
	defer r.Close()
	for _, key := range keys {
		if err := errors.Join(ctx.Err(), r.Remove(key)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return &Error{Unreachable, key, err}
		}
	}
	return nil
}

func (d *directory) sweep(_ context.Context, prefix string, ago time.Duration) error {
	r, err := d.open()
	if err != nil {
		return err
	}
	defer r.Close()
	all, err := readFolder(r, listing{}, prefix)
	for _, e := range all {
		if !temporary.MatchString(e.name) {
			continue
		}
		if st, serr := e.Info(); serr == nil && time.Since(st.ModTime()) > ago {
			err = errors.Join(err, r.Remove(prefix+e.name))
		}
	}
	return err
}

func (d *directory) list(ctx context.Context, in listing) iter.Seq2[item, error] {
	return func(yield func(item, error) bool) {
		r, err := d.open()
		if err == nil {
			defer r.Close()
			err = walk(ctx, r, in, in.prefix, func(o item) bool { return yield(o, nil) })
		}
		if err != nil && !errors.Is(err, errEnough) {
			yield(item{}, err)
		}
	}
}

// errEnough ends a walk: who asked has what it wanted.
var errEnough = errors.New("enough")

// walk tells of a folder's objects in the order in which S3 lists them. A folder that is
// not there has none; one that cannot be read may have any.
func walk(ctx context.Context, r *os.Root, in listing, prefix string, tell func(item) bool) error {
	names, err := readFolder(r, in, prefix)
	if err != nil {
		return &Error{Unreachable, cmp.Or(prefix, "directory "+r.Name()), err}
	}
	for _, e := range names {
		if err := ctx.Err(); err != nil {
			return err
		}
		key := prefix + e.name
		switch {
		case key <= in.after && !strings.HasPrefix(in.after, key), temporary.MatchString(key):
			continue
		case strings.HasSuffix(key, "/") && !in.folders:
			if err := walk(ctx, r, in, key, tell); err != nil {
				return err
			}
			continue
		case key <= in.after:
			continue
		}
		o := item{key: key}
		if !strings.HasSuffix(key, "/") {
			st, err := e.Info()
			if errors.Is(err, fs.ErrNotExist) {
				continue // deleted meanwhile
			}
			if err != nil {
				return &Error{Unreachable, key, err}
			}
			o.size, o.changed = st.Size(), st.ModTime()
		}
		if !tell(o) {
			return errEnough
		}
	}
	return nil
}

type entry struct {
	fs.DirEntry
	name string // a folder's with "/"
}

// readFolder gives what lies in a folder, in order. Of a million names no more are held than
// are wanted.
func readFolder(r *os.Root, in listing, prefix string) ([]entry, error) {
	f, err := openFile(r, cmp.Or(strings.TrimSuffix(prefix, "/"), "."))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var out []entry
	order := func() {
		slices.SortFunc(out, func(a, b entry) int { return strings.Compare(a.name, b.name) })
		if in.most > 0 && len(out) > in.most {
			clear(out[in.most:])
			out = out[:in.most]
		}
	}
	for {
		some, err := f.ReadDir(1 << 12)
		for _, e := range some {
			name := e.Name()
			if e.IsDir() {
				name += "/"
			}
			if key := prefix + name; key > in.after || strings.HasPrefix(in.after, key) {
				out = append(out, entry{e, name})
			}
		}
		if in.most > 0 && len(out) > 4*in.most {
			order()
		}
		if errors.Is(err, io.EOF) {
			order()
			return out, nil
		}
		if err != nil {
			return nil, err
		}
	}
}
