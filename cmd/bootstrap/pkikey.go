package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

func (a *app) pkiShareKeyCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "share-key [NODE…]",
		Args:  cobra.ArbitraryArgs,
		Short: "Give the CA's key to the other nodes",
		Long: `share-key gives the CA's key to the other nodes, or to those that you name. Run
it on a node that has the key. Nothing has to be restarted.

Without the key no node can join and no certificate is renewed, so more than one
node should have it. A node whose token withheld the key gets it only if you
name it.`,
		Example: `  bootstrap pki share-key
  bootstrap pki share-key cp-2`,
		RunE: a.verb(func(ctx context.Context, names []string) error {
			return a.asNode(ctx, func(n nodeCall) error { return a.shareKey(ctx, n, names) })
		}),
	}
	a.clientFlags(cmd)
	return cmd
}

// nodeCall is a look at the cluster, and a client with the certificate of this node's agent.
type nodeCall struct {
	id     wire.Identity
	view   *driver.View
	client *agentclient.Client
}

func (a *app) asNode(ctx context.Context, f func(nodeCall) error) error {
	id, err := a.node().Identity()
	if err != nil {
		return err
	}
	conf, err := pki.ClientConfig(id.PKIDir, pki.RoleAgent)
	if err != nil {
		return err
	}
	d, err := a.driver()
	if err != nil {
		return err
	}
	defer d.Close()
	v, err := d.Look(ctx)
	if err != nil {
		return err
	}
	c := agentclient.NewClient(conf, id.Ports.Agent)
	defer c.Close()
	return f(nodeCall{id, v, c})
}

// others are the further nodes of the cluster. If no agent has told the spec, all that were asked count.
func (n nodeCall) others() []driver.NodeView {
	return slices.DeleteFunc(slices.Clone(n.view.Nodes), func(o driver.NodeView) bool {
		return o.Ref.Name == n.id.Node.Name || n.view.Spec != nil && !n.view.Belongs(o.Ref.Name)
	})
}

// giveKey gives the CA's key to the first of nodes that takes it.
func (a *app) giveKey(ctx context.Context, n nodeCall, named bool, nodes ...wire.NodeRef) error {
	key, err := pki.CAKey(n.id.PKIDir)
	if err != nil {
		return err
	}
	to, err := n.client.GiveCAKey(ctx, nodes, wire.CAKeyRequest{Key: key, Named: named})
	if err == nil {
		a.printf("%s has the CA's key\n", to)
	}
	return err
}

func (a *app) shareKey(ctx context.Context, n nodeCall, names []string) error {
	if err := pki.CanSign(n.id.PKIDir, time.Now()); errors.Is(err, pki.ErrNoCAKey) {
		return n.id.Refusal("NoCAKey", n.view.CAKeySafe().Text, "a node that has the key", "")
	} else if err != nil {
		return err
	}
	to, named := n.others(), len(names) > 0
	if named {
		to = nil
	}
	for _, name := range names {
		o := n.view.Node(name)
		if o == nil {
			return config.Usagef("there is no node %q; `bootstrap status` lists the nodes", name)
		}
		to = append(to, *o)
	}
	if len(to) == 0 {
		a.printf("the cluster has no other node\n")
	}
	var errs []error
	for _, o := range to {
		if !named && o.CAKey() == wire.CAKeyDeclined {
			a.printf("%s stays without, because its token withheld the key; name it to change that\n", o.Ref.Name)
			continue
		}
		errs = append(errs, a.giveKey(ctx, n, named, o.Ref))
	}
	return errors.Join(errs...)
}

// leaveKeyBehind hands the CA's key over if no removal of a member has done that. Such a
// reset has to work when the cluster does not, so a failure is only told: the key is not deleted.
func (a *app) leaveKeyBehind(ctx context.Context, id wire.Identity) {
	if spec, err := a.node().Spec(); err != nil || !pki.KeyState(id).Has() ||
		!slices.ContainsFunc(spec.Nodes, func(n wire.NodeRef) bool { return n.Name != id.Node.Name }) {
		return
	}
	err := a.asNode(ctx, func(n nodeCall) error {
		if runsElsewhere(n.view, id) ||
			slices.ContainsFunc(n.others(), func(o driver.NodeView) bool { return o.CAKey().Has() }) {
			return nil
		}
		return a.giveKey(ctx, n, false, n.view.CAKeyTakers()...)
	})
	if err != nil {
		fmt.Fprintf(a.stderr, "WARNING: this may be the last node with the CA's key: %v\nCopy ca.key to another "+
			"node before you wipe this host. It stays in %s, or moves to a folder beside that.\n", err, id.PKIDir)
	}
}
