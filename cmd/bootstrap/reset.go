package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-selfhost/etcd-selfhost/internal/setup"
	"github.com/etcd-selfhost/etcd-selfhost/internal/thisnode"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/systemd"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// resetLook limits the observation that reset begins with. A node that is alone waits for nobody
// else (field case M8).
const resetLook = 4 * time.Second

type resetFlags struct {
	yes, dry, leave bool
	unitDir         string
}

func (a *app) resetCmd() *cobra.Command {
	var f resetFlags
	cmd := &cobra.Command{
		Use:   "reset [--yes] [--dry-run]",
		Short: "Make this node a plain host again; its data moves to the attic",
		Long: `WARNING: reset ends the etcd on this node. On the only node of a cluster, that
is the end of the cluster until somebody brings its data back.

reset undoes what 'bootstrap init' or 'bootstrap join', 'bootstrap install' and
the agent did on this host, and nothing else. Use it to take a host out of
service, or to begin again after a failed installation.

1. It asks you to type the name of the node.
2. If the cluster has other members, it removes this node's member from it, as
   'bootstrap pivot --remove' does. The last node with the CA's key gives it to
   another one.
3. It removes the systemd units and ends the processes.
4. It moves the data directories to the attic, and renames the state directory
   and the certificates that were made here.

reset deletes no data. Certificates that were there before stay where they are.
If it is interrupted, run it again. If an operator manages the members, delete
the Node object first: otherwise the operator adds this node again.`,
		Example: `  bootstrap reset --dry-run
  bootstrap reset`,
		RunE: a.verb(func(ctx context.Context, _ []string) error { return a.reset(ctx, f) }),
	}
	bind(cmd, &f.yes, "yes", "do not ask for the name of the node")
	bind(cmd, &f.dry, "dry-run", "say what would be done, and change nothing")
	bind(cmd, &f.leave, "leave-member", "WARNING: leave this node's member in the member list, if it cannot be "+
		"removed now")
	cmd.Flags().StringVar(&f.unitDir, "unit-dir", systemd.DefaultUnitDir, "`DIR` that has the systemd units")
	a.clientFlags(cmd)
	return cmd
}

func (a *app) reset(ctx context.Context, f resetFlags) error {
	id, found, err := thisnode.Stored(a.set.StateDir)
	if err != nil {
		return err
	}
	if !found {
		return a.resetJoin(f.dry)
	}
	remove, why, err := a.membership(ctx, id)
	if err != nil && !f.leave {
		return err
	}
	if f.leave {
		remove, why = false, "its member, if it has one, stays in the cluster's list (--leave-member)"
	}
	a.printf("node %s at %s: %s\n", id.Node.Name, id.Node.Address, why)
	a.printf("then its units and processes are stopped, and %s, %s and the certificates made here are put aside; "+
		"nothing is deleted\n", id.DataDir, id.StateDir)
	if f.dry {
		a.printf("dry run: nothing was changed\n")
		return nil
	}
	if !f.yes {
		if err := a.askFor(id.Node.Name); err != nil {
			return err
		}
	}
	if remove {
		if err := a.removeOwn(ctx, id); err != nil {
			return err
		}
	}
	a.leaveKeyBehind(ctx, id)
	if err := a.resetUnits(ctx, f.unitDir); err != nil {
		return err
	}
	exe, err := setup.OwnBinary(id)
	if err != nil {
		return err
	}
	if err := agent.Undo(ctx, id, exe, a.log, a.printLine); err != nil {
		return halfDone(err)
	}
	a.printf("%s is no node any more\n", id.Node.Name)
	return nil
}

func (a *app) printLine(format string, args ...any) { a.printf(format+"\n", args...) }

// resetJoin resets a host that is no node. It asks nothing, because no etcd is touched.
func (a *app) resetJoin(dry bool) error {
	b, err := setup.LastJoin(a.set.StateDir)
	if err != nil {
		return err
	}
	if b == nil || !b.Spent.IsZero() {
		a.printf("there is no node in %s; nothing to reset\n", a.set.StateDir)
		return nil
	}
	id := b.Identity
	id.StateDir = a.set.StateDir
	a.printf("a join as %s at %s was begun and not completed; its files are put aside\n", id.Node.Name, id.Node.Address)
	if dry {
		a.printf("dry run: nothing was changed\n")
		return nil
	}
	return agent.UndoJoin(id, a.printLine)
}

// runsElsewhere says whether the agent that answers in this node's name is on another machine:
// none runs here, or this host does not have its address.
func runsElsewhere(v *driver.View, id wire.Identity) bool {
	n := v.Node(id.Node.Name)
	if n == nil || n.Obs == nil {
		return false
	}
	pid, err := datadir.HolderPID(id.State(wire.FileAgentLock))
	return err == nil && pid == 0 || setup.AddressesOurs(wire.NodeRef{Address: n.Ref.Address}) != nil
}

// askFor goes on only if the node's name is typed.
func (a *app) askFor(name string) error {
	fmt.Fprintf(a.stderr, "type %s to go on: ", name)
	line, err := bufio.NewReader(os.Stdin).ReadString('\n')
	if strings.TrimSpace(line) == name {
		return nil
	}
	if err != nil {
		fmt.Fprintln(a.stderr)
	}
	return &wire.Refusal{Name: "NotConfirmed", Node: name, Found: fmt.Sprintf("%q", strings.TrimSpace(line)),
		Want: "the node's name, or --yes; nothing was changed"}
}

// membership says whether this node's member has to be removed from a list that other nodes are
// in.
func (a *app) membership(ctx context.Context, id wire.Identity) (remove bool, why string, err error) {
	const alone = "it is the only one of its cluster, and the cluster ends with it"
	var spec wire.Spec
	if err := durable.ReadJSON(id.State(wire.FileSpec), wire.V, &spec); errors.Is(err, fs.ErrNotExist) {
		return false, "it never was a member", nil
	} else if err != nil {
		return false, "", err
	}
	own := func(name string) bool { return name == id.Node.Name }
	if !slices.ContainsFunc(spec.Known(), func(n wire.NodeRef) bool { return !own(n.Name) }) {
		return false, alone, nil
	}
	d, err := a.driver()
	if err != nil {
		return false, "", err
	}
	ctx, cancel := context.WithTimeout(ctx, resetLook)
	defer cancel()
	defer d.Close()
	v, err := d.Look(ctx)
	if err != nil {
		return false, "", err
	}
	if runsElsewhere(v, id) {
		return false, "this host is a copy, and the original still runs; its member stays in the cluster", nil
	}
	if len(v.Members) == 0 {
		return false, "", &wire.Refusal{Name: "QuorumUnknown", Node: id.Node.Name, Cites: "I4",
			Found: "no leader answers with its member list",
			Want: "a leader, to remove this node's member; or --leave-member, if neither its vote nor its data is " +
				"needed (see `bootstrap recover`)"}
	}
	i := slices.IndexFunc(v.State.Members, func(m pivot.Member) bool { return own(m.Node) })
	switch {
	case i < 0:
		return false, "its cluster has no member on this node", nil
	case !slices.ContainsFunc(v.State.Members, func(m pivot.Member) bool { return !own(m.Node) }):
		return false, alone, nil
	}
	return true, fmt.Sprintf("its member %s is taken out of the cluster first", v.State.Members[i].ID), nil
}

func (a *app) removeOwn(ctx context.Context, id wire.Identity) error {
	f := pivotFlags{remove: []string{id.Node.Name}}
	err := a.pivot(ctx, f)
	var r *driver.RefusedError
	if errors.As(err, &r) {
		return fmt.Errorf("this node's member cannot be removed now, and nothing was changed here; --leave-member "+
			"goes on all the same: %w", err)
	}
	return err
}

// resetUnits removes our units, if this host has systemd.
func (a *app) resetUnits(ctx context.Context, dir string) error {
	if !systemd.Booted() || os.Geteuid() != 0 {
		return nil
	}
	b := &systemd.Bus{}
	defer b.Close()
	plan, err := systemd.PlanUninstall(ctx, b, dir)
	if err != nil {
		return err
	}
	a.releasePorts(false)
	return systemd.Do(ctx, b, plan, func(d systemd.Action) { a.actions([]systemd.Action{d}) })
}
