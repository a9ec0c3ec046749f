package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"

	"github.com/spf13/cobra"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// defaultTokenTTL is also how long kubeadm keeps the certificates for a further control-plane
// node.
const defaultTokenTTL = 2 * time.Hour

func (a *app) tokenCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "token", Short: "Create, list and delete the tokens with which nodes join",
		Long: `token creates, lists and deletes the tokens with which further nodes join the
cluster ('bootstrap join').

A token works once, for a limited time, and only at the node that made it. Keep
it secret: whoever has it can add a control-plane node. The agent stores only
its hash.`}
	cmd.AddCommand(a.tokenCreateCmd(), a.tokenListCmd(), a.tokenDeleteCmd())
	return cmd
}

type tokenFlags struct {
	out   string
	ttl   time.Duration
	caKey bool
	join  bool
}

func (a *app) tokenCreateCmd() *cobra.Command {
	f := tokenFlags{caKey: true}
	cmd := &cobra.Command{
		Use:   "create [--ttl 2h]",
		Short: "Create a token for one further node, and print the command to run there",
		Long: `create makes a token for one further node, and prints the 'bootstrap join'
command to run on that node.

The token is shown only once. The hash in the command lets the new node check
this cluster's CA before it sends the token.

The new node gets the CA's key, so that the cluster does not lose it with one
machine. With --with-ca-key=false it stays without, until you name it to
'bootstrap pki share-key'.

Run create on a node that has the CA's key: its agent signs the new node's
certificates. Any other agent refuses (NoCAKey). If the key is on no node, tokens
cannot be used: run 'bootstrap pki requests' on the new node.`,
		Example: `  bootstrap token create
  bootstrap token create --ttl 10m --print-join-command`,
		RunE: a.verb(func(ctx context.Context, _ []string) error { return a.tokenCreate(ctx, f) }),
	}
	outputFlag(cmd, &f.out)
	cmd.Flags().DurationVar(&f.ttl, "ttl", defaultTokenTTL, "how long the token works, such as 90m; 168h at most")
	bind(cmd, &f.caKey, "with-ca-key", "give the new node the CA's key; =false keeps it from that node")
	bind(cmd, &f.join, "print-join-command", "print only the command for the further node")
	a.clientFlags(cmd)
	return cmd
}

// createdToken is the output of `token create -o json`.
type createdToken struct {
	V int `json:"v"`
	wire.Token
	Secret       string   `json:"token"`
	CACertHashes []string `json:"caCertHashes"`
	JoinCommand  string   `json:"joinCommand"`
}

func (a *app) tokenCreate(ctx context.Context, f tokenFlags) error {
	if f.ttl < time.Millisecond || f.ttl > 7*24*time.Hour {
		return config.Usagef("--ttl %s: between 1ms and 168h", f.ttl)
	}
	return a.atAgent(func(c *agentclient.Client, addr string) error {
		r, err := c.TokenCreate(ctx, addr, wire.TokenRequest{TTLMillis: f.ttl.Milliseconds(), WithCAKey: f.caKey})
		if err != nil {
			return err
		}
		join := fmt.Sprintf("bootstrap join %s --token %s --ca-cert-hash %s", text.Word(addr), text.Word(r.Token),
			text.Word(strings.Join(r.CACertHashes, ",")))
		switch {
		case f.out == "json":
			return report.JSON(a.stdout, createdToken{wire.V, r.Entry, r.Token, r.CACertHashes, join})
		case f.join:
			a.printf("%s\n", join)
		default:
			a.printf("token %s is good for one node, until %s\n\nnext, on that node, as root:\n  %s\n", r.Entry.ID,
				r.Entry.Expires.Format(time.DateTime+" UTC"), join)
		}
		return nil
	})
}

// atAgent calls f with the agent that --agents names, or with this node's own.
func (a *app) atAgent(f func(c *agentclient.Client, addr string) error) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	if len(a.set.Agents) > 1 {
		return config.Usagef("--agents: name a single agent, because a token works only at the agent that made it")
	}
	at := c.Nodes[0]
	for _, n := range c.Nodes {
		if len(a.set.Agents) == 0 && n.Name == c.Node {
			at = n
		}
	}
	addr := at.Address
	if c.Ports.Agent != wire.DefaultPorts.Agent {
		addr = at.HostPort(c.Ports.Agent)
	}
	client := agentclient.NewClient(c.TLS, c.Ports.Agent)
	defer client.Close()
	err = f(client, addr)
	if err != nil && agentclient.AsRefusal(err) == nil {
		return fmt.Errorf("%s: %s", at.Address, agentclient.Why(err))
	}
	return err
}

func (a *app) tokenListCmd() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the tokens of this node: valid, used and expired",
		Long: `list shows the tokens that this node's agent made, the newest first, without
their secret half. Tokens that were used or have expired are listed for one more
day.`,
		RunE: a.verb(func(ctx context.Context, _ []string) error { return a.tokenList(ctx, out) }),
	}
	outputFlag(cmd, &out)
	a.clientFlags(cmd)
	return cmd
}

func (a *app) tokenList(ctx context.Context, out string) error {
	return a.atAgent(func(c *agentclient.Client, addr string) error {
		r, err := c.Tokens(ctx, addr)
		if err != nil {
			return err
		}
		if out == "json" {
			return report.JSON(a.stdout, r)
		}
		if len(r.Tokens) == 0 {
			a.printf("%s has no token\n", r.Node)
		}
		for _, t := range r.Tokens {
			a.printf("%s  %s\n", t.ID, tokenText(t, time.Now()))
		}
		return nil
	})
}

func tokenText(t wire.Token, now time.Time) string {
	text := "good until "
	switch {
	case t.UsedBy != nil:
		return fmt.Sprintf("used %s by %s at %s", t.Used.UTC().Format(time.DateTime), t.UsedBy.Name, t.UsedBy.Address)
	case !now.Before(t.Expires):
		text = "expired "
	}
	text += t.Expires.UTC().Format(time.DateTime)
	if t.WithCAKey {
		text += ", gives the CA's key too"
	}
	return text
}

func (a *app) tokenDeleteCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete ID…",
		Args:  cobra.ArbitraryArgs,
		Short: "Delete tokens, so that no node can join with them",
		Long: `delete removes tokens from this node's agent. Name each by its ID, the part
before the dot, or in full. Nodes that have already joined with a token stay.`,
		Example: `  bootstrap token delete abc123`,
		RunE: a.verb(func(ctx context.Context, args []string) error {
			if len(args) == 0 {
				return config.Usagef("the ID of a token is missing; `bootstrap token list` lists them")
			}
			return a.atAgent(func(c *agentclient.Client, addr string) error {
				for _, arg := range args {
					id, _, _ := strings.Cut(arg, ".")
					if err := c.TokenDelete(ctx, addr, id); err != nil {
						return err
					}
					a.printf("token %s is deleted\n", id)
				}
				return nil
			})
		}),
	}
	a.clientFlags(cmd)
	return cmd
}
