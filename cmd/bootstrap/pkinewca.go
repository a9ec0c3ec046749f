package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

func (a *app) pkiNewCACmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "new-ca",
		Short: "Make a new CA when no copy of the CA's key is left",
		Long: `new-ca makes a new CA on this node, and adds it to ca.crt on every node that has
a member. It then prints the steps that put the new CA to use.

The old CA stays trusted, and no certificate changes yet. new-ca refuses while a
node has the CA's key or does not answer (CAKeyExists). If it is interrupted,
run it again on the same node.`,
		Example: `  bootstrap pki new-ca`,
		RunE: a.verb(func(ctx context.Context, _ []string) error {
			return a.asNode(ctx, func(n nodeCall) error { return a.newCA(ctx, n) })
		}),
	}
	a.clientFlags(cmd)
	return cmd
}

func (a *app) newCA(ctx context.Context, n nodeCall) error {
	if pki.KeyState(n.id) != wire.CAKeyNew {
		if err := n.keyIsLost(); err != nil {
			return err
		}
	}
	cert, err := pki.NewCA(n.id, time.Now())
	if err != nil {
		return err
	}
	a.printf("%s has the new CA and its key\n", n.id.Node.Name)
	for _, o := range n.others() {
		_, err := agentclient.Call(ctx, n.client, o.Ref.Address, wire.RPCCATrust, wire.TrustRequest{Cert: cert})
		if err != nil {
			return fmt.Errorf("%s has not taken the new CA: %w; repair that, and run this again", o.Ref.Name, err)
		}
		a.printf("%s has the new CA\n", o.Ref.Name)
	}
	a.printf(`
next (docs/runbooks/ca-key.md, which also has the operator's part):
  1. copy ca.crt to each node that is not named above
  2. reboot every node, one at a time; after each:
       %s
  3. on this node, then on each other one:
       %s
  4. on this node:
       %s
`, a.toldLine("status", "--wait"), a.toldLine("pki", "renew"), a.toldLine("pki", "share-key"))
	if len(n.view.State.Voters()) < 3 {
		a.printf("\nWARNING: with fewer than three members, a reboot stops all writes. The runbook\n" +
			"shows how two members avoid that.\n")
	}
	return nil
}

// keyIsLost refuses unless every node says that it has no key.
func (n nodeCall) keyIsLost() error {
	exists := func(node, found, want string) error {
		return &wire.Refusal{Name: "CAKeyExists", Node: node, Found: found, Want: want}
	}
	for _, o := range n.view.Nodes {
		switch name := o.Ref.Name; {
		case o.CAKey() == wire.CAKeyNew:
			return exists(name, "a new CA was begun there", "`bootstrap pki new-ca` on "+name)
		case o.CAKey().Has():
			return exists(name, "it has the key", "`bootstrap pki share-key` on "+name)
		case n.view.Spec != nil && !n.view.Belongs(name):
		case o.Obs == nil:
			return exists(name, "its agent does not answer", fmt.Sprintf("its agent, or if the machine is gone for "+
				"good: `bootstrap pivot --remove %s --lost %[1]s`", name))
		case o.CAKey() == "":
			return exists(name, "its agent does not say", "an agent of this release, and a CA that it can read")
		}
	}
	return nil
}
