package epochs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/state"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/journal"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// StaleBuilds lists seeds that were built and never used, and whose epoch number has passed. They
// hold only copies of their sources.
func (ep *Epochs) StaleBuilds() (out []string, err error) {
	prefix := ep.Identity.SlotDir(wire.SlotSeed) + ".build-"
	found, err := filepath.Glob(text.Literal(prefix) + "*")
	if err != nil {
		return nil, err
	}
	adopted := ep.State.Epoch().Number
	for _, path := range found {
		name := strings.TrimSuffix(strings.TrimPrefix(path, prefix), ".building")
		number, err := strconv.ParseUint(name, 10, 64)
		if st, err1 := os.Lstat(path); err == nil && err1 == nil && st.IsDir() && number <= adopted {
			out = append(out, path)
		}
	}
	return out, nil
}

// RemoveBuilds deletes them, each under the builder's lock, and writes each removal into the
// journal.
func (ep *Epochs) RemoveBuilds(paths []string) {
	ep.buildMu.Lock()
	defer ep.buildMu.Unlock()
	for _, path := range paths {
		err := ep.removeBuild(path)
		if held := new(datadir.Held); errors.As(err, &held) {
			continue // it still builds; its end is waited for
		}
		e := wire.JournalEntry{Step: "RemoveBuild", By: "agent", Outcome: journal.Outcome(err),
			Why: path + " was built and never put in place, and its number is passed"}
		if err := errors.Join(err, ep.Journal.Append(e)); err != nil {
			ep.Log.Error("the agent could not delete a seed that was built and never used", "dir", path, "error", err)
		}
	}
}

func (ep *Epochs) removeBuild(path string) error {
	lock, err := datadir.TryLock(strings.TrimSuffix(path, ".building") + ".lock")
	if err != nil {
		return err
	}
	defer lock.Close()
	rec, err := state.ReadBuilt(ep.Identity)
	if err != nil {
		return err
	}
	now, err := inode(ep.Identity.SlotDir(wire.SlotSeed))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if own, err := inode(path); err != nil || own == now || rec != nil && rec.Epoch.Number > ep.State.Epoch().Number {
		return errors.Join(err, fmt.Errorf("%s: the agent does not know whether the seed is in its place", path))
	}
	return os.RemoveAll(path)
}
