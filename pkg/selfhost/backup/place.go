package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// Fate is what a restore does with a file.
type Fate string

// The fates, as a dry run shows them. One of the last two stops the whole restore.
const (
	FateNew        Fate = "new"
	FateThere      Fate = "there"
	FateBlocked    Fate = "BLOCKED"
	FateNotAllowed Fate = "NOT ALLOWED"
)

// Landing is a companion's file, with the mode that it gets, and where it goes.
type Landing struct {
	archive.File
	To   string
	Fate Fate
	// Aside: it does not go to its own path. Runs: kubelet takes it for a static pod.
	// Outside: its path is none of the Places.
	Aside, Runs, Outside bool
	blocked              error
}

// Landings are all files of a companion.
type Landings []Landing

// PlaceCompanion writes files below root, each in its own path, whatever that is: it is for files
// that the caller trusts. For others, use Places.Plan. Spec and versions are written only below
// another root than "/". No file is replaced.
func PlaceCompanion(files []archive.File, root string) (written []string, err error) {
	plan, err := Places{Root: root, Allowed: []string{"/"}}.Plan(files)
	if err != nil {
		return nil, err
	}
	return plan.Write()
}

// Plan decides on every file, and writes nothing. The error is for paths that no node has saved.
func (p Places) Plan(files []archive.File) (Landings, error) {
	var plan Landings
	anywhere := p.toLookAt(files)
	for _, f := range files {
		if !isFilePath(f.Path) {
			return nil, fmt.Errorf("a companion names %q, which is no absolute path of a file", f.Path)
		}
		l := Landing{File: f, To: filepath.Join(p.Root, f.Path)}
		l.Mode = modeOf(f)
		switch own := within(f.Path, companionOwn); {
		case p.Root == "/" && p.Aside != "" && (own || madeAnew(f)):
			l.To, l.Aside = filepath.Join(p.Aside, strings.TrimPrefix(f.Path, companionOwn)), true
		case p.Root == "/" && own:
			continue
		default:
			l.Runs, l.Outside = p.forKubelet(f), !p.has(f)
		}
		if l.Fate, l.blocked = p.fate(l); l.Fate == FateNew && l.Outside && !anywhere {
			l.Fate = FateNotAllowed
		}
		plan = append(plan, l)
	}
	return plan, plan.distinct()
}

func isFilePath(path string) bool {
	return filepath.IsAbs(path) && path == filepath.Clean(path) && path != "/" && !strings.Contains(path, "\x00") &&
		!slices.ContainsFunc(strings.Split(path, "/"), func(name string) bool { return len(name) > unix.NAME_MAX })
}

// modeOf never widens a mode. No file of a companion is a program, and a key is its owner's alone.
func modeOf(f archive.File) int64 {
	if bytes.Contains(f.Data, []byte("PRIVATE KEY-----")) {
		return f.Mode & 0o600
	}
	return f.Mode & 0o644
}

// fate looks at what is in a file's place.
func (p Places) fate(l Landing) (Fate, error) {
	if err := p.staysInside(l.Path); err != nil {
		return FateBlocked, err
	}
	if _, err := os.Lstat(l.To); errors.Is(err, fs.ErrNotExist) {
		return FateNew, nil
	} else if err != nil {
		return FateBlocked, err
	}
	if st, err := os.Stat(l.To); err == nil && st.Mode().IsRegular() && st.Size() == int64(len(l.Data)) {
		if have, err := os.ReadFile(l.To); err != nil {
			return FateBlocked, err
		} else if bytes.Equal(have, l.Data) {
			return FateThere, nil
		}
	}
	return FateBlocked, fmt.Errorf("%s is there, and is another file than the companion's: move it away, or name "+
		"another --into", text.Plain(l.To))
}

// staysInside refuses a path that a link leads out of Root, as in another machine's mounted disk.
func (p Places) staysInside(path string) error {
	if p.Root == "/" {
		return nil
	}
	root, err := os.OpenRoot(p.Root + "/") // with the slash, the open of a pipe fails and does not wait
	if err == nil {
		defer root.Close()
		_, err = root.Stat(path[1:])
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%q cannot be written below %s: %w; name another --into", path, p.Root, err)
	}
	return nil
}

// distinct refuses two files in one place, and a file where another needs a folder.
func (plan Landings) distinct() error {
	places := make([]string, len(plan))
	for i, l := range plan {
		places[i] = l.To + "/"
	}
	slices.Sort(places)
	for i := 1; i < len(places); i++ {
		if strings.HasPrefix(places[i], places[i-1]) {
			return fmt.Errorf("a companion names %q twice", filepath.Clean(places[i-1]))
		}
	}
	return nil
}

// Check names everything that stops the restore.
func (plan Landings) Check() error {
	var errs []error
	var paths, flags []string
	for _, l := range plan {
		errs = append(errs, l.blocked)
		if l.Fate == FateNotAllowed {
			paths, flags = append(paths, text.Plain(l.Path)), append(flags, "--allow "+text.Word(l.Path))
		}
	}
	if len(paths) > 0 {
		errs = append(errs, &wire.Refusal{Name: "PlaceNotAllowed", Found: strings.Join(paths, ", "),
			Want: "if you saved these files, the same command with " + strings.Join(flags, " ")})
	}
	return errors.Join(errs...)
}

// Write writes the new files, or none if Check fails.
func (plan Landings) Write() (written []string, err error) {
	if err := plan.Check(); err != nil {
		return nil, err
	}
	for _, l := range plan {
		if l.Fate != FateNew {
			continue
		}
		if err := durable.MkdirAll(filepath.Dir(l.To), 0o700); err != nil {
			return written, err
		}
		if err := durable.WriteFile(l.To, l.Data, fs.FileMode(l.Mode)); err != nil {
			return written, err
		}
		written = append(written, l.To)
	}
	return written, nil
}
