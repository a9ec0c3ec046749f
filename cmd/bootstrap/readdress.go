package main

import (
	"context"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/internal/wanted"

	"github.com/etcd-selfhost/etcd-selfhost/internal/setup"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"

	"github.com/spf13/cobra"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

type readdressFlags struct {
	nodes       []string
	bundle, out string
	dry         bool
}

func (a *app) readdressCmd() *cobra.Command {
	var f readdressFlags
	cmd := &cobra.Command{
		Use:   "readdress --nodes NAME=IP,NAME=IP,…",
		Short: "Give this stopped node the new IP addresses of the cluster's nodes",
		Long: `WARNING: run readdress on every node, with the same addresses each time, while
the agent and etcd are stopped on that node.

readdress tells this node at which IP addresses the nodes of the cluster are
now.

Use it if nodes came back with other addresses, for example after a move to
another network. No data is lost then: the members only do not find each other.

It puts the new addresses into the data directory, certificates, spec, proxy
targets and identity of this node. Nodes that you do not name keep their
address. The old data directory moves to the attic. If readdress is interrupted,
run it again; a further run changes nothing.

A node without the CA's key cannot sign certificates for its new address. Run
readdress first on the node that has the key, make a bundle there with
'bootstrap pki bundle --moved', and name it here with --bundle. If the key is on
no node, the bundle begins with 'bootstrap pki requests --moved' on this one.`,
		Example: `  bootstrap readdress --nodes cp-1=10.1.0.11,cp-2=10.1.0.12,cp-3=10.1.0.13 --dry-run`,
		RunE:    a.verb(func(ctx context.Context, _ []string) error { return a.readdress(ctx, f) }),
	}
	bind(cmd, &f.nodes, "nodes", "every node that has a new address, as `NAME=IP,…`")
	bind(cmd, &f.bundle, "bundle", "take this node's certificates for its new address from the bundle `FILE`")
	bind(cmd, &f.dry, "dry-run", "show what differs, and change nothing")
	outputFlag(cmd, &f.out)
	a.set.Bind(cmd.Flags(), config.State)
	return cmd
}

func (a *app) readdress(ctx context.Context, f readdressFlags) error {
	nodes, err := wanted.Nodes(f.nodes)
	if err != nil {
		return err
	}
	if len(nodes) == 0 {
		return config.Usagef("--nodes is needed: NAME=IP of every node that has another address now")
	}
	id, err := a.node().Identity()
	if err != nil {
		return err
	}
	for _, n := range nodes {
		if n.Name != id.Node.Name {
			continue
		}
		if r := setup.AddressesOurs(wire.NodeRef{Name: n.Name, Address: n.Address,
			ProxyAddress: id.Node.ProxyAddress}); r != nil {
			return r
		}
	}
	m := agent.Move{StateDir: a.set.StateDir, Nodes: nodes, Dry: f.dry}
	if m.Dial, err = pki.HostAddresses(); err != nil {
		return err
	}
	if f.bundle != "" {
		if m.Bundle, err = pki.ReadBundle(f.bundle); err != nil {
			return err
		}
	}
	m.Done = func(what string) error {
		a.log.Info("readdress", "done", what)
		return ctx.Err()
	}
	r, err := agent.Readdress(ctx, m)
	if err != nil {
		return err
	}
	if f.out == "json" {
		return report.JSON(a.stdout, r)
	}
	a.printMoved(r, f)
	return nil
}

func (a *app) printMoved(r agent.Moved, f readdressFlags) {
	for _, n := range r.Nodes {
		if n.From == n.To {
			a.printf("%-15s %s\n", n.Name, n.To)
		} else {
			a.printf("%-15s %s, recorded %s\n", n.Name, n.To, n.From)
		}
	}
	a.printf("\n")
	for _, d := range r.Directories {
		a.printf("the %s's data directory has these members at old addresses:\n", d.Slot)
		for _, m := range d.Members {
			a.printf("  %s %s: %s, now %s\n", m.MemberID, m.Name, m.From, m.To)
		}
		if d.Attic != "" {
			a.printf("  a copy with the new addresses took its place; the old directory is in %s\n", d.Attic)
		}
	}
	for _, c := range r.Certificates {
		a.printf("certificate for the new address: %s\n", c)
	}
	for _, n := range r.Notes {
		a.printf("%s\n", report.Wrap("note: "+n, 0))
	}
	if r.Dry {
		a.printf("\nnothing was changed; run it again without --dry-run to change it\n")
		return
	}
	a.printf("\nnode %s is done. If %s names its address, change it there too. Next:\n", r.Node, config.DefaultFile)
	start := "systemctl start etcd-selfhost-agent"
	if len(f.nodes) == 1 && strings.HasPrefix(f.nodes[0], r.Node+"=") {
		a.printf("  %s\n  then tell the other nodes, with the present address of every node:\n    %s\n", start,
			a.toldLine("pivot", "--nodes", "NAME=IP,…"))
		return
	}
	a.printf("  run the same command on every other node: --nodes %s\n  then, on each node: %s\n",
		strings.Join(f.nodes, ","), start)
}
