package systemd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Kind of an Action.
type Kind string

// What install and uninstall do, in the words they are told with.
const (
	ActWrite   Kind = "write"
	ActKeep    Kind = "keep"
	ActReload  Kind = "reload"
	ActEnable  Kind = "enable"
	ActStart   Kind = "start"
	ActRestart Kind = "restart"
	ActStop    Kind = "stop"
	ActDisable Kind = "disable"
	ActRemove  Kind = "remove"
)

// Action is one thing that is to be done. Actions are carried out in their order.
type Action struct {
	Kind Kind
	// Unit is a unit's name, empty for a reload.
	Unit string
	// Path is the file of a write, keep or remove.
	Path string
	// Why, where it is not plain.
	Why string

	content string
}

func (a Action) String() string {
	what := a.Unit
	if a.Path != "" {
		what = a.Path
	}
	if a.Kind == ActReload {
		what = "systemd's units"
	}
	s := fmt.Sprintf("%-8s %s", a.Kind, what)
	if a.Why != "" {
		s += " (" + a.Why + ")"
	}
	return s
}

// enabled start at boot; started are what install starts itself: seed and member are the agent's
// to start.
var (
	enabled = []string{UnitAgent, UnitMember, UnitProxy, UnitProxySocket, UnitSeed, UnitPorts}
	started = []string{UnitProxySocket, UnitAgent}
)

// PlanInstall says what it takes to have units in dir, enabled and running; on a
// host where all is so already it is only keeps. m may be nil (a dry run where
// no systemd is): then everything is taken for absent. stale says whether a
// process runs another binary than the one on disk.
//
// A file of such a name that is not ours is refused (ForeignUnit), and so is a
// masked unit (UnitMasked), with nothing changed.
func PlanInstall(ctx context.Context, m Manager, dir string, units []Unit, stale func(pid int) bool) ([]Action, error) {
	var plan, enable, after []Action
	changed := map[string]bool{}
	reload := false
	for _, u := range units {
		if u.unfit != "" {
			return nil, fmt.Errorf("%s would have a line break or another control character in %s; use a name "+
				"without it", u.Name, u.unfit)
		}
		path := filepath.Join(dir, u.Name)
		have, err := ours(path)
		if err != nil {
			return nil, err
		}
		if have == u.Content {
			plan = append(plan, Action{Kind: ActKeep, Path: path, Why: "as it is to be"})
		} else {
			a := Action{Kind: ActWrite, Unit: u.Name, Path: path, content: u.Content}
			if have != "" {
				a.Why = "its content differs"
			}
			plan, changed[u.Name], reload = append(plan, a), true, true
		}
		s, err := state(ctx, m, u.Name)
		if err != nil {
			return nil, err
		}
		reload = reload || s.Reload
		if !s.Enabled && slices.Contains(enabled, u.Name) {
			enable = append(enable, Action{Kind: ActEnable, Unit: u.Name})
		}
	}
	for _, name := range started {
		if !slices.ContainsFunc(units, func(u Unit) bool { return u.Name == name }) {
			continue
		}
		s, err := state(ctx, m, name)
		if err != nil {
			return nil, err
		}
		switch {
		case s.Active != "active" && s.Active != "reloading":
			after = append(after, Action{Kind: ActStart, Unit: name})
		case name == UnitAgent && changed[name]:
			after = append(after, Action{Kind: ActRestart, Unit: name, Why: "its unit changed; etcd and proxy go on"})
		case name == UnitAgent && stale(s.MainPID):
			after = append(after, Action{Kind: ActRestart, Unit: name,
				Why: "it runs another binary; etcd and proxy go on"})
		}
	}
	if reload {
		plan = append(plan, Action{Kind: ActReload})
	}
	return append(append(plan, enable...), after...), nil
}

// PlanUninstall says what it takes to have none of our units: those that run are
// stopped, enabled ones disabled, and files that install wrote removed. Nothing
// else is touched, above all no data; a foreign file of such a name stays.
func PlanUninstall(ctx context.Context, m Manager, dir string) ([]Action, error) {
	var stop, disable, remove []Action
	// The agent first, that it starts nothing again; the socket before its service, for the same
	// reason.
	for _, name := range []string{UnitAgent, UnitMember, UnitSeed, UnitProxySocket, UnitProxy, UnitPorts} {
		path := filepath.Join(dir, name)
		have, err := ours(path)
		var foreign *wire.Refusal
		if errors.As(err, &foreign) {
			remove = append(remove, Action{Kind: ActKeep, Path: path, Why: "not written by install"})
			continue
		}
		if err != nil {
			return nil, err
		}
		s, err := state(ctx, m, name)
		if err != nil {
			return nil, err
		}
		if have == "" && !s.Loaded {
			continue
		}
		if s.Running() || s.Active == "activating" {
			stop = append(stop, Action{Kind: ActStop, Unit: name})
		}
		if s.Enabled {
			disable = append(disable, Action{Kind: ActDisable, Unit: name})
		}
		if have != "" {
			remove = append(remove, Action{Kind: ActRemove, Unit: name, Path: path})
		}
	}
	plan := slices.Concat(stop, disable, remove)
	if slices.ContainsFunc(remove, func(a Action) bool { return a.Kind == ActRemove }) {
		plan = append(plan, Action{Kind: ActReload})
	}
	return plan, nil
}

// Do carries out a plan, up to the first thing that fails; what was done stays,
// and planning again goes on from there. did is told of each thing done.
func Do(ctx context.Context, m Manager, plan []Action, did func(Action)) error {
	for _, a := range plan {
		if err := do(ctx, m, a); err != nil {
			return err
		}
		did(a)
	}
	return nil
}

func do(ctx context.Context, m Manager, a Action) error {
	switch a.Kind {
	case ActKeep:
		return nil
	case ActWrite:
		return durable.WriteFile(a.Path, []byte(a.content), 0o644)
	case ActRemove:
		if err := os.Remove(a.Path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return errors.Join(durable.SyncDir(filepath.Dir(a.Path)), m.ResetFailed(ctx, a.Unit))
	case ActReload:
		return m.Reload(ctx)
	case ActEnable:
		return m.Enable(ctx, a.Unit)
	case ActDisable:
		return m.Disable(ctx, a.Unit)
	case ActStart:
		return m.Start(ctx, a.Unit)
	case ActRestart:
		return m.Restart(ctx, a.Unit)
	case ActStop:
		return m.Stop(ctx, a.Unit)
	}
	return fmt.Errorf("no such action: %q", a.Kind)
}

// ours is the content of a unit that install wrote, "" for no file. Any other
// file, and a link (masked, or somebody's own), is refused.
func ours(path string) (string, error) {
	st, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	r := &wire.Refusal{Name: "ForeignUnit",
		Want: "no file of that name, or one that install wrote: move it away, and put what it changes into a drop-in"}
	if st.Mode()&fs.ModeSymlink != 0 {
		to, err := os.Readlink(path)
		if err != nil {
			return "", err
		}
		if to == "/dev/null" {
			r.Name, r.Want = "UnitMasked", "the unit unmasked (systemctl unmask "+filepath.Base(path)+")"
		}
		r.Found = path + " is a link to " + to
		return "", r
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	if !strings.HasPrefix(string(b), signature) {
		first, _, _ := strings.Cut(string(b), "\n")
		r.Found = fmt.Sprintf("%s, which begins with %q", path, first)
		return "", r
	}
	return string(b), nil
}

func state(ctx context.Context, m Manager, unit string) (State, error) {
	if m == nil {
		return State{}, nil
	}
	return m.State(ctx, unit)
}

// Stale says whether the process runs another file than the one at path now,
// as after an upgrade in place. A process that cannot be looked at is not stale.
func Stale(path string) func(pid int) bool {
	return func(pid int) bool {
		runs, err := os.Stat(fmt.Sprintf("/proc/%d/exe", pid))
		if err != nil {
			return false
		}
		now, err := os.Stat(path)
		return err == nil && !os.SameFile(runs, now)
	}
}
