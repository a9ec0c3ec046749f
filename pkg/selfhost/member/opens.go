package member

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// mayOpen refuses where the kernel does not let this process open a file that etcd
// writes: that one would end with a stack of calls and no path (field case S5).
func mayOpen(id wire.Identity, slot wire.Slot) error {
	var files []string
	for _, pattern := range []string{"member/snap/db", "member/wal/*.wal"} {
		found, _ := filepath.Glob(filepath.Join(text.Literal(id.SlotDir(slot)), pattern)) // valid patterns
		files = append(files, found...)
	}
	for _, path := range files {
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		if err == nil {
			err = f.Close()
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// orDenied is err, or where the kernel refused an open (EACCES, EPERM) a refusal that
// says whose the file is.
func orDenied(id wire.Identity, err error) error {
	var path *fs.PathError
	if !errors.Is(err, fs.ErrPermission) || !errors.As(err, &path) {
		return err
	}
	return &wire.Refusal{Name: RefusedOpen, Node: id.Node.Name, Found: fmt.Sprintf("%s, as user %d: %s", path,
		os.Geteuid(), whose(path.Path)),
		Want: "a file that this user can read and write. If owner and mode allow it, correct the label (`restorecon " +
			"-RF " + id.DataDir + "`) or the attributes (`lsattr`)", Cites: "field case S5, L11"}
}

// whose says owner, mode and label of a path, or of the nearest folder that can be looked at.
func whose(path string) string {
	for {
		st, err := os.Lstat(path)
		if err != nil && filepath.Dir(path) != path {
			path = filepath.Dir(path)
			continue
		}
		if err != nil {
			return err.Error()
		}
		out := []string{fmt.Sprintf("%s has mode %s", path, st.Mode())}
		if s, ok := st.Sys().(*syscall.Stat_t); ok {
			out = append(out, fmt.Sprintf("owner %d:%d", s.Uid, s.Gid))
		}
		if l := durable.Label(path); l != "" {
			out = append(out, "label "+l)
		}
		return strings.Join(out, ", ")
	}
}
