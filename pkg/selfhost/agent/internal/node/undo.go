package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/child"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/process"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/state"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// resetPrefix begins the names of what a reset put aside.
const resetPrefix = "reset-"

// Undo makes a host of a node again.
//
// WARNING: it stops this node's etcd, even if the cluster needs its vote. The caller asks the person and
// removes the member first. Undo stops agent, proxy, seed and member in this order. It deletes nothing:
// data directories go to the attic; state, and certificates that were made here (pki.Made), are renamed to
// a name with the time. Other certificates stay. identity.json goes last, so that the same call completes
// what an error or a crash cut short. say gets a line for each thing that was done.
func Undo(ctx context.Context, id wire.Identity, exe string, log *slog.Logger, say func(string, ...any)) error {
	if err := endAll(ctx, id, log, say); err != nil {
		return err
	}
	unlock, err := Lock(id)
	if err != nil {
		return err
	}
	defer unlock()
	for _, slot := range state.Slots {
		if err := retireForReset(ctx, id, slot, exe, say); err != nil {
			return err
		}
	}
	name := resetName()
	made, err := pki.Made(id.StateDir)
	if err != nil {
		return err
	}
	return errors.Join(
		aside(filepath.Join(id.Attic(), name), dataFiles(id), say),
		aside(filepath.Clean(id.PKIDir)+"."+name, made, say),
		asideState(id, filepath.Join(id.StateDir, name), say))
}

func resetName() string { return resetPrefix + time.Now().UTC().Format("20060102T150405.000Z") }

// UndoJoin puts aside what a join has written that did not come to its end. Such a join has not
// touched the data directory, so that stays as it is. The join's own file goes last, so that the
// same call completes what was cut short.
func UndoJoin(id wire.Identity, say func(string, ...any)) error {
	made, err := pki.Made(id.StateDir)
	if err != nil {
		return err
	}
	name := resetName()
	if err := aside(filepath.Clean(id.PKIDir)+"."+name, made, say); err != nil {
		return err
	}
	return aside(id.State(name), []string{id.State(pki.FileMade), id.State(wire.FileTargets),
		id.State(pki.FileBundle), id.State(wire.FileJoin)}, say)
}

// endAll ends the node's processes, each by its lock.
func endAll(ctx context.Context, id wire.Identity, log *slog.Logger, say func(string, ...any)) error {
	for _, p := range []struct{ name, lock string }{{"agent", id.State(wire.FileAgentLock)},
		{"proxy", id.State(wire.FileProxyLock)},
		{"seed", id.SlotLock(wire.SlotSeed)}, {"member", id.SlotLock(wire.SlotMember)}} {
		if slot := wire.Slot(p.name); slot == wire.SlotSeed || slot == wire.SlotMember {
			if err := process.NewPods(id, "").Forget(slot); err != nil {
				return err
			}
		}
		c := child.New(child.Spec{Name: p.name, Lock: p.lock, Log: filepath.Join(id.State(wire.DirLogs),
			p.name+".log")}, log, time.Now)
		if down, err := c.Down(); err != nil {
			return err
		} else if down {
			continue
		}
		if err := endOne(ctx, c); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
		say("ended    %s", p.name)
	}
	return nil
}

func endOne(ctx context.Context, c *child.Child) error {
	if err := c.Stop(child.Grace); err != nil {
		return err
	}
	stop := make(chan struct{})
	defer close(stop)
	go c.Run(stop)
	for end := time.Now().Add(process.EndWait); ; {
		if down, err := c.Down(); err != nil || down {
			return err
		}
		if time.Now().After(end) {
			return fmt.Errorf("has not ended within %s", process.EndWait)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func retireForReset(ctx context.Context, id wire.Identity, slot wire.Slot, exe string, say func(string, ...any)) error {
	dir := id.SlotDir(slot)
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	lock, err := datadir.TryLock(id.SlotLock(slot))
	if err != nil {
		return err
	}
	defer lock.Close()
	info, err := datadir.ReadIsolated(ctx, exe, dir)
	if err != nil {
		// What cannot be read is kept all the same.
		info = datadir.Info{Dir: dir, Class: wire.ClassPart, Reason: "not readable: " + err.Error()}
	}
	to, err := datadir.Retire(lock, id, slot, info, "reset of this node", time.Now)
	if err == nil {
		say("retired  %s to %s", dir, to)
	}
	return err
}

// dataFiles are what lies beside the slots and is of this node's life alone. Lock
// files stay, as everywhere.
func dataFiles(id wire.Identity) []string {
	out := []string{id.SeedBuilt()}
	for _, slot := range state.Slots {
		out = append(out, id.SlotGate(slot), id.SlotClients(slot))
	}
	builds, _ := filepath.Glob(text.Literal(id.SlotDir(wire.SlotSeed)) + ".build-*") // the pattern is fixed: no error
	return append(out, builds...)
}

func asideState(id wire.Identity, to string, say func(string, ...any)) error {
	entries, err := os.ReadDir(id.StateDir)
	if err != nil {
		return err
	}
	var files []string
	for _, e := range entries {
		n := e.Name()
		if n != wire.FileIdentity && n != wire.FileAgentLock && !strings.HasPrefix(n, resetPrefix) {
			files = append(files, id.State(n))
		}
	}
	return aside(to, append(files, id.State(wire.FileIdentity)), say)
}

// aside moves files, in their order, into the new directory to; those that are not
// there are left out, and with none of them nothing is made.
func aside(to string, files []string, say func(string, ...any)) error {
	moved := 0
	for _, f := range files {
		if _, err := os.Lstat(f); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := durable.MkdirAll(to, 0o700); err != nil {
			return err
		}
		if err := durable.Rename(f, filepath.Join(to, filepath.Base(f))); err != nil {
			return err
		}
		moved++
	}
	if moved > 0 {
		say("aside    %d files to %s", moved, to)
	}
	return nil
}
