package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
)

// directory is a bucket in a directory. Objects are files, a key's "/" is the path's.
//
// A path leads elsewhere once a disk is unmounted, or mounted over it. So as soon as an
// archive was recognised there, this is about that directory alone: another one at its path
// is Unreachable, nothing is written into it, and nothing is concluded from what it lacks.
type directory struct {
	path string

	mu   sync.Mutex
	is   fs.FileInfo // device and inode of the archive's directory; nil before it was recognised
	mark markerFile  // what its marker says
}

func openDirectory(path string) (*directory, error) {
	d := &directory{path: path}
	return d, d.there(context.Background())
}

func (d *directory) there(context.Context) error {
	r, err := d.open()
	if err != nil {
		return err
	}
	return r.Close()
}

// recognised is told what the marker says of the archive that is there; empty: it has none.
func (d *directory) recognised(m markerFile) error {
	r, err := d.open()
	if err != nil {
		return err
	}
	defer r.Close()
	st, err := r.Stat(".")
	if err != nil {
		return &Error{Unreachable, "directory " + d.path, err}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.is = st; m.Is != "" {
		d.mark = m // else it goes on being known by what its marker said
	}
	return nil
}

// open is the directory, below which alone names are looked up as long as it is open.
func (d *directory) open() (*os.Root, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	what := "directory " + d.path
	r, err := os.OpenRoot(d.path + "/") // with the slash, the open of a pipe fails and does not wait
	if err != nil {
		kind := Unreachable
		if d.is == nil && errors.Is(err, fs.ErrNotExist) {
			kind = NoBucket
		}
		if st, serr := os.Stat(d.path); d.is == nil && serr == nil && !st.IsDir() {
			kind, err = NoBucket, errors.New("not a directory")
		}
		return nil, &Error{kind, what, err}
	}
	st, err := r.Stat(".")
	if err == nil && d.is != nil && !os.SameFile(st, d.is) {
		if err = d.moved(r); err == nil {
			d.is = st
		}
	}
	if err != nil {
		return nil, errors.Join(&Error{Unreachable, what, err}, r.Close())
	}
	return r, nil
}

// moved says why the directory that is at the path now is not the archive's. A network
// filesystem that was mounted again has another number, and the same marker.
func (d *directory) moved(r *os.Root) error {
	var m markerFile
	data, err := readSmall(r, markerKey)
	if err == nil {
		err = json.Unmarshal(data, &m)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return errors.New("another directory is at this path than the archive's, and no archive is in it: its disk " +
			"is not mounted, it seems")
	case err != nil:
		return fmt.Errorf("another directory is at this path than the archive's; its %s cannot be read: %w", markerKey,
			err)
	case !m.same(d.mark):
		return fmt.Errorf("another archive is at this path now, made at %s", m.Created)
	}
	return nil
}

// inhabited refuses to write into a directory out of which an archive has gone.
func (d *directory) inhabited(r *os.Root) error {
	d.mu.Lock()
	known := d.is != nil
	d.mu.Unlock()
	if !known {
		return nil
	}
	if _, err := r.Stat(markerKey); err == nil || !errors.Is(err, fs.ErrNotExist) {
		return nil // what else is wrong, the write will say
	}
	if all, err := readFolder(r, listing{}, ""); err != nil || len(all) > 0 {
		return nil
	}
	return &Error{Unreachable, "directory " + d.path, errors.New("it is empty: the archive that was here is gone")}
}

func readSmall(r *os.Root, name string) ([]byte, error) {
	f, err := openFile(r, name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return limits.ArchiveDocument.ReadAll(f)
}

// onOwnDisk names a folder of this machine that lies on the same filesystem, "" where none does.
func (d *directory) onOwnDisk() string {
	for _, path := range []string{"/", "/var/lib/etcd", "/var/lib"} {
		if SameDisk(path, d.path) {
			return path
		}
	}
	return ""
}

// SameDisk says whether two paths are known to lie on one filesystem. One of a network, or of a
// disk of its own, has another device number.
func SameDisk(a, b string) bool {
	var one, other unix.Stat_t
	return unix.Stat(a, &one) == nil && unix.Stat(b, &other) == nil && one.Dev == other.Dev
}
