package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/internal/thisnode"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/port"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"golang.org/x/sys/unix"
)

// Check lists what init refuses, all of it, before anything is written. An
// error is a fact that could not be learnt (I10); in a dry run, which may have
// no right to look, that is one more line of the list.
func (n *Node) Check(ctx context.Context, dry bool) (refusals []error, err error) {
	no := func(r *wire.Refusal) {
		if r != nil {
			refusals = append(refusals, r)
		}
	}
	no(runtimeSupported(n.ID))
	no(noKubelet(n.ID))
	no(AddressesOurs(n.ID.Node))
	for _, d := range []struct{ flag, dir string }{{"--pki-dir", n.ID.PKIDir}, {"--state-dir", n.ID.StateDir},
		{"--data-dir", n.ID.DataDir}} {
		no(dirUsable(n.ID.Node.Name, d.flag, d.dir))
	}
	checks := []func() error{
		func() error { r, err := n.checkIdentity(); no(r); return err },
		func() error { r, err := n.checkBundle(); no(r); return err },
		func() error { no(n.checkPorts()); return nil },
		func() error { rs, err := n.checkData(ctx, dry); refusals = append(refusals, rs...); return err },
		func() error { _, _, err := pki.Plan(n.PKI); return err },
	}
	for _, c := range checks {
		err := c()
		switch {
		case err == nil:
		case dry:
			refusals = append(refusals, err)
		case len(refusals) > 0:
			return refusals, nil // reason enough, and most likely this one's too
		default:
			return nil, err
		}
	}
	return refusals, nil
}

func (n *Node) checkIdentity() (*wire.Refusal, error) {
	have, found, err := thisnode.Stored(n.ID.StateDir)
	if err != nil || !found {
		return nil, err
	}
	n.Begun = true
	if n.Made, err = n.IsWhole(); err != nil { // else it was cut short; Prepare completes it
		return nil, err
	}
	return identityDiffers(have, n.ID, func(string) bool { return true }), nil
}

// IsWhole: an init of this node, whosoever's, came to its end.
func (n *Node) IsWhole() (bool, error) {
	for _, f := range []string{wire.FileIdentity, wire.FileEpoch, wire.FileSpec, wire.FileSlots} {
		if _, err := os.Lstat(n.ID.State(f)); errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) {
			return false, nil
		} else if err != nil {
			return false, err
		}
	}
	return true, nil
}

// dirUsable refuses a directory in which nothing could be made, before the first
// file of the node is.
func dirUsable(node, flag, dir string) *wire.Refusal {
	at := dir
	for {
		st, err := os.Stat(at)
		if errors.Is(err, fs.ErrNotExist) && filepath.Dir(at) != at {
			at = filepath.Dir(at)
			continue
		}
		r := &wire.Refusal{Name: "DirectoryNotUsable", Node: node, Found: fmt.Sprintf("%s %s: ", flag, dir),
			Want: "a directory that can be written: run it as root, or name another with " + flag}
		switch {
		case err != nil:
			r.Found += err.Error()
		case !st.IsDir():
			r.Found += at + " is no directory"
		default:
			if err = unix.Access(at, unix.W_OK|unix.X_OK); err == nil {
				return nil
			}
			r.Found += fmt.Sprintf("%s cannot be written to: %v", at, err)
		}
		return r
	}
}

// checkBundle: a node begun from a bundle belongs to the cluster that made it.
func (n *Node) checkBundle() (*wire.Refusal, error) {
	path := n.ID.State(pki.FileBundle)
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &wire.Refusal{Name: "JoinedByBundle", Node: n.ID.Node.Name, Found: path +
		", so this node belongs to another cluster",
		Want: "`bootstrap agent --bundle FILE`, to go on as a node of that cluster, or another --state-dir"}, nil
}

// checkPorts refuses a node on whose ports somebody listens already, another
// etcd most likely: its agent, proxy, seed or later member could not. Who repeats
// an init may have them running.
func (n *Node) checkPorts() *wire.Refusal {
	if n.Begun {
		return nil
	}
	ref, p := n.ID.Node, n.ID.Ports
	addrs := []string{ref.HostPort(p.Agent), HostPort(ref.Proxy(), p.Client)}
	for _, slot := range []wire.Slot{wire.SlotSeed, wire.SlotMember} {
		client, peer, metrics := p.Of(slot)
		addrs = append(addrs, ref.HostPort(client), ref.HostPort(peer), ref.HostPort(metrics))
	}
	var busy, taken []string
	table := port.ReadTable()
	for _, addr := range addrs {
		if table.Listened(addr) {
			busy = append(busy, addr)
			taken = append(taken, (&port.Taken{Addr: addr, Holders: port.Holders(addr)}).Error())
		}
	}
	if len(taken) == 0 {
		return nil
	}
	if other := n.otherEtcd(); other != "" {
		return &wire.Refusal{Name: "PortTaken", Node: ref.Name, Want: leaveOtherEtcd,
			Found: strings.Join(busy, ", ") + " in use, on a host that has " + other}
	}
	return &wire.Refusal{Name: "PortTaken", Node: ref.Name, Found: strings.Join(taken, "; "),
		Want: "free ports for the agent, the proxy, the seed and the member on this node"}
}

// AddressesOurs refuses addresses that no interface of this host has: nothing
// could listen there, and the certificates would be for somebody else.
func AddressesOurs(ref wire.NodeRef) *wire.Refusal {
	as, err := net.InterfaceAddrs()
	if err != nil {
		return &wire.Refusal{Name: "AddressNotOurs", Node: ref.Name, Found: "this host's addresses cannot be listed: " +
			err.Error()}
	}
	var have []netip.Addr
	for _, a := range as {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			have = append(have, p.Addr().Unmap().WithZone(""))
		}
	}
	for _, s := range append([]string{ref.Address, ref.Proxy()}, ref.MoreAddresses...) {
		ip, err := netip.ParseAddr(s)
		if err == nil && (ip.IsLoopback() || slices.Contains(have, ip.Unmap())) {
			continue // the whole of 127.0.0.0/8 is this host
		}
		var names []string
		for _, h := range have {
			if !h.IsLinkLocalUnicast() {
				names = append(names, h.String())
			}
		}
		return &wire.Refusal{Name: "AddressNotOurs", Node: ref.Name, Found: s + ", which no interface of this host has",
			Want: "one of " + strings.Join(names, ", ")}
	}
	return nil
}

// ours are the names under the data directory that init may find: what our own
// earlier, cut-short run or a fresh filesystem leaves. The slots are read.
var ours = map[string]bool{"lost+found": true, "attic": true, "data": true, "seed": true,
	"data.lock": true, "seed.lock": true, "data.gate.json": true, "seed.gate.json": true,
	"data.clients.sock": true, "seed.clients.sock": true, wire.FileAgentLock: true}

// checkData refuses a data directory that holds anything (field case L3: etcd would
// ignore every initial-* flag and serve the old keys under the new name).
func (n *Node) checkData(ctx context.Context, dry bool) ([]error, error) {
	if n.Made {
		return nil, nil // the directories are this node's own
	}
	root := n.ID.DataDir
	entries, err := os.ReadDir(root)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var out []error
	for _, slot := range []wire.Slot{wire.SlotMember, wire.SlotSeed} {
		info, err := n.readSlot(ctx, slot, dry)
		if err != nil {
			return out, err
		}
		if n.Built != nil && slot == wire.SlotSeed && info.MemberID == n.Built.SeedID {
			continue
		}
		if n.joins && slot == wire.SlotMember && info.Class == wire.ClassWhole {
			n.kept = &info
			continue
		}
		if info.Class != wire.ClassAbsent && info.Class != wire.ClassEmpty {
			out = append(out, dataFound(n.ID, info))
		}
	}
	var strange []string
	for _, e := range entries {
		if name := durable.FinalName(e.Name()); !ours[name] && (n.kept == nil || !leftByRecovery(n.ID, name)) {
			strange = append(strange, e.Name())
		}
	}
	if slices.Contains(strange, "member") { // an etcd of kubeadm's, right here
		info, err := datadir.ReadIsolated(ctx, "", root)
		if err != nil {
			return out, err
		}
		return append(out, &wire.Refusal{Name: "DataFound", Node: n.ID.Node.Name, Cites: "I3",
			Found: n.otherEtcd() + "; " + info.Dir + ": " + info.Identity(),
			Want: leaveOtherEtcd + ". If nothing uses it any more, move " + filepath.Join(root, "member") + " into " +
				n.ID.Attic()}), nil
	}
	if len(strange) > 0 {
		out = append(out, dataFound(n.ID, datadir.Info{Dir: root, Class: wire.ClassForeign, Reason: "it holds " +
			strings.Join(strange, ", ")}))
	}
	return out, nil
}

// readSlot reads a slot's directory: under its lock, which a dry run only asks for. It makes no lock
// file, because the directory may be another etcd's.
func (n *Node) readSlot(ctx context.Context, slot wire.Slot, dry bool) (datadir.Info, error) {
	if _, err := os.Lstat(n.ID.SlotLock(slot)); err == nil && !dry {
		return datadir.Classify(ctx, "", n.ID, slot)
	}
	pid, err := datadir.HolderPID(n.ID.SlotLock(slot))
	if err != nil {
		return datadir.Info{}, err
	}
	dir := n.ID.SlotDir(slot)
	if pid != 0 {
		return datadir.Info{Dir: dir, Class: wire.ClassRunning,
			Reason: fmt.Sprintf("held by pid %d (%s)", pid, datadir.Cmdline(pid))}, nil
	}
	return datadir.ReadIsolated(ctx, "", dir)
}

// dataFound names what was found and the way out; the attic is where init
// itself leaves old directories alone.
func dataFound(id wire.Identity, info datadir.Info) error {
	what := info.Dir
	if what == id.DataDir {
		what = filepath.Join(what, "*")
	}
	want := fmt.Sprintf("an empty directory, or another --data-dir; to begin anew and keep that data, move %s into %s",
		what, id.Attic())
	if info.Class == wire.ClassRunning {
		want = "no etcd running there, or another --data-dir"
	}
	return &wire.Refusal{Name: "DataFound", Node: id.Node.Name, Cites: "I3", Found: info.Dir + ": " + info.Identity(),
		Want: want}
}

func HostPort(ip string, port int) string { return net.JoinHostPort(ip, strconv.Itoa(port)) }
