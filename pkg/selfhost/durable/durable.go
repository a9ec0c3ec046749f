// Package durable writes files that survive power loss: temp file, fsync,
// rename, fsync of the directory. Every stored JSON
// file carries a version; a newer one is refused by name.
package durable

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"github.com/google/renameio/v2"
	"golang.org/x/sys/unix"
)

// WriteFile replaces path by data with the given mode. After success the
// content survives power loss; after an error the old content is still whole,
// or the new one is: never a mixture.
func WriteFile(path string, data []byte, mode fs.FileMode) error {
	// Left to itself renameio begins in /tmp, where a kill would leave a private key.
	beside := renameio.WithTempDir(filepath.Dir(path))
	if err := renameio.WriteFile(path, data, mode, renameio.WithStaticPermissions(mode), beside); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	// renameio does not fsync the directory, so the rename itself could be lost.
	return SyncDir(filepath.Dir(path))
}

var halfWritten = regexp.MustCompile(`^\.(.*\D)\d+$`)

// FinalName is the name that a file was to get if a killed WriteFile has left it, and else its own.
func FinalName(name string) string { return halfWritten.ReplaceAllString(name, "$1") }

// SyncDir makes the entries of dir durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("open directory %s to sync it: %w", dir, err)
	}
	defer d.Close()
	if err := d.Sync(); err != nil {
		return fmt.Errorf("sync directory %s: %w", dir, err)
	}
	return nil
}

// SyncFile makes what is in path durable, whoever wrote it.
func SyncFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("open %s to sync it: %w", path, err)
	}
	defer f.Close()
	if err := f.Sync(); err != nil {
		return fmt.Errorf("sync %s: %w", path, err)
	}
	return nil
}

// writeBackEvery is how much WriteBack lets wait.
const writeBackEvery = 8 << 20

type writeBack struct {
	f          *os.File
	at, handed int64
}

// WriteBack writes to f from its beginning, and hands what was written to the disk while
// more comes, so that the sync at the end has little left to do. It syncs nothing itself.
func WriteBack(f *os.File) io.Writer { return &writeBack{f: f} }

func (w *writeBack) Write(p []byte) (int, error) {
	n, err := w.f.Write(p)
	if w.at += int64(n); w.at-w.handed >= writeBackEvery {
		// a filesystem that cannot is synced at the end
		_ = unix.SyncFileRange(int(w.f.Fd()), w.handed, w.at-w.handed, unix.SYNC_FILE_RANGE_WRITE)
		w.handed = w.at
	}
	return n, err
}

// MkdirAll creates dir (mode) and makes each new level durable.
func MkdirAll(dir string, mode fs.FileMode) error {
	dir = filepath.Clean(dir)
	if st, err := os.Stat(dir); err == nil {
		if !st.IsDir() {
			return fmt.Errorf("%s exists and is not a directory", dir)
		}
		return nil
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	parent := filepath.Dir(dir)
	if err := MkdirAll(parent, mode); err != nil {
		return err
	}
	if err := os.Mkdir(dir, mode); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return SyncDir(parent)
}

// Rename moves from to to (same filesystem) and syncs both parents. It refuses
// to replace anything: to must not exist.
func Rename(from, to string) error {
	if _, err := os.Lstat(to); err == nil {
		return fmt.Errorf("rename %s to %s: the target exists and is never replaced", from, to)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Rename(from, to); err != nil {
		return err
	}
	if err := SyncDir(filepath.Dir(to)); err != nil {
		return err
	}
	if filepath.Dir(from) == filepath.Dir(to) {
		return nil
	}
	return SyncDir(filepath.Dir(from))
}

// Remove takes a file away, durably; one that is not there is no error.
func Remove(path string) error {
	err := os.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// WriteJSON writes v, indented, mode 0600. v must marshal to an object with a
// field "v" (its format version).
func WriteJSON(path string, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return fmt.Errorf("encode %s: %w", path, err)
	}
	return WriteFile(path, append(b, '\n'), 0o600)
}

// ReadJSON reads path into v. A missing file is fs.ErrNotExist; an empty or
// torn one, or one whose "v" is zero or above max, is an error naming the file
// (I10: what cannot be read is never an empty default).
func ReadJSON(path string, max int, v any) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return ParseJSON(path, b, max, v)
}

// ParseJSON is ReadJSON for the content b of a file that was read already.
func ParseJSON(path string, b []byte, max int, v any) error {
	if _, err := version(path, b, max); err != nil {
		return err
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}
