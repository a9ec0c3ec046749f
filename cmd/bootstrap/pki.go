package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/etcd-selfhost/etcd-selfhost/internal/thisnode"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

func (a *app) pkiCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "pki", Short: "Make and renew certificates, and look after the CA's key"}
	cmd.AddCommand(a.pkiBundleCmd(), a.pkiRenewCmd(), a.pkiRequestsCmd(), a.pkiShareKeyCmd(), a.pkiNewCACmd())
	return cmd
}

// bundleFlags describe the further node. They are flags only, so that this node's variables and
// config file do not count for it.
type bundleFlags struct {
	name, proxy, out string
	addresses, sans  []string
	caKey, moved     bool
	signed           []string
	ca, format       string
}

func (a *app) pkiBundleCmd() *cobra.Command {
	var f bundleFlags
	cmd := &cobra.Command{
		Use:   "bundle {--node-name NAME --address IP | --signed DIR} [flags]",
		Short: "Make a file with the identity and certificates of a node",
		Long: `bundle makes one file that gives a further node its identity and certificates.

Use it if the node cannot use 'bootstrap join', for example because it cannot
reach this one yet. Run bundle on a node that has the CA's key, copy the file to
the new node, and run 'bootstrap install --bundle FILE' there.

If the CA's key is on no node, run 'bootstrap pki requests' on the node itself,
have the requests signed, and run bundle there with --signed. The certificates
may be PEM, DER or PKCS #7, in any order and under any file names. Intermediates
are kept. If one certificate is missing or wrong, nothing is written. A host
that has no CA yet needs --ca. WARNING: every client certificate of that CA can
read and write all of etcd, so name one that signs for this cluster alone.

The file holds private keys: only root may read it. It can be used once.`,
		Example: `  bootstrap pki bundle --node-name cp-2 --address 10.0.0.12

  # From the certificates that a company's CA has signed for this host
  bootstrap pki bundle --signed ./signed --ca etcd-ca.crt`,
	}
	cmd.RunE = a.verb(func(context.Context, []string) error {
		switch {
		case len(f.signed) > 0:
			return a.pkiSigned(f)
		case f.ca != "":
			return config.Usagef("--ca belongs to --signed")
		}
		return a.pkiBundle(f)
	})
	config.PathsFlag(cmd.Flags(), &f.signed, "signed",
		"take the certificates for this host's requests from `DIR`, or from a file; repeat it for several")
	bind(cmd, &f.ca, "ca", "with --signed: `FILE` with the CA that etcd is to trust (default: the node's ca.crt)")
	outputFlag(cmd, &f.format)
	bind(cmd, &f.name, "node-name", "`NAME` of the further node")
	bind(cmd, &f.addresses, "address", "`IP` of the further node; if you give several, its member listens on the first")
	bind(cmd, &f.proxy, "proxy-address", "`IP` on which its proxy listens (default: 127.0.0.1)")
	bind(cmd, &f.sans, "extra-sans", "further `IP` or name for its server certificates")
	bind(cmd, &f.out, "out", "`FILE` to write (default: NAME.bundle.json)")
	bind(cmd, &f.caKey, "with-ca-key", "include the CA's key, so that the new node can make tokens and bundles too")
	bind(cmd, &f.moved, "moved", "the node has left the address at which it is known (see 'bootstrap readdress')")
	a.set.Bind(cmd.Flags(), config.State)
	return cmd
}

func (f *bundleFlags) node() (wire.NodeRef, error) {
	if f.name == "" || len(f.addresses) == 0 {
		return wire.NodeRef{}, config.Usagef("--node-name and --address of the further node are needed")
	}
	if err := config.NodeName(f.name); err != nil {
		return wire.NodeRef{}, config.Usagef("--node-name: %v", err)
	}
	for _, ip := range f.addresses {
		if err := config.Address(ip); err != nil {
			return wire.NodeRef{}, config.Usagef("--address: %v", err)
		}
	}
	if f.proxy != "" {
		if err := config.Address(f.proxy); err != nil {
			return wire.NodeRef{}, config.Usagef("--proxy-address: %v", err)
		}
	}
	return wire.NodeRef{Name: f.name, Address: f.addresses[0], MoreAddresses: f.addresses[1:],
		ProxyAddress: f.proxy}, nil
}

// file is where the bundle for node goes.
func (f *bundleFlags) file(node wire.NodeRef) (string, error) {
	out := cmp.Or(f.out, node.Name+".bundle.json")
	if st, err := os.Stat(filepath.Dir(out)); err != nil || !st.IsDir() {
		return "", config.Usagef("--out %s: there is no directory %s", out, filepath.Dir(out))
	}
	return out, nil
}

// madeBundle is the output of `pki bundle -o json`. What follows File comes with --signed.
type madeBundle struct {
	V       int          `json:"v"`
	Node    wire.NodeRef `json:"node"`
	File    string       `json:"file"`
	Secret  string       `json:"operatorSecretFile,omitempty"`
	Trusts  []string     `json:"trusts,omitempty"`
	Expires time.Time    `json:"expires,omitzero"`
	Notes   []string     `json:"notes,omitempty"`
}

func (a *app) pkiBundle(f bundleFlags) error {
	node, err := f.node()
	if err != nil {
		return err
	}
	id, err := a.node().Identity()
	if err != nil {
		return err
	}
	spec, err := a.node().Spec()
	if err != nil {
		return err
	}
	others := append(slices.Clone(spec.Nodes), id.Node)
	if f.moved {
		others = slices.DeleteFunc(others, func(n wire.NodeRef) bool { return n.Name == node.Name })
	}
	if r := wire.NodeTaken(others, node); r != nil {
		return r
	}
	out, err := f.file(node)
	if err != nil {
		return err
	}
	targets, err := proxyTargets(id)
	if err != nil {
		return err
	}
	b, err := pki.NewBundle(pki.BundleParams{
		Params: pki.Params{PKIDir: id.PKIDir, Node: node,
			ProxyAddresses: pki.ProxyAddresses(append(spec.Nodes, id.Node, node)),
			ExtraSANs:      f.sans},
		Identity:  id,
		WithCAKey: f.caKey,
		Targets:   targets,
	})
	if err != nil {
		return err
	}
	if err := b.WriteFile(out); err != nil {
		return err
	}
	if f.format == "json" {
		return report.JSON(a.stdout, madeBundle{V: wire.V, Node: node, File: out})
	}
	a.afterBundle(node, out, f.moved)
	return nil
}

func (a *app) afterBundle(node wire.NodeRef, out string, moved bool) {
	a.printf("wrote %s, the identity of node %s at %s; it holds private keys\n\nnext, on %[2]s:\n  copy the file "+
		"there, so that only root can read it, and run\n", out, node.Name, node.Address)
	file := text.Word(filepath.Base(out))
	if moved {
		a.printf("    bootstrap readdress --nodes %s=%s --bundle %s\n", node.Name, node.Address, file)
		return
	}
	a.printf(`    bootstrap install --bundle %s
  without systemd, have the host's service manager keep this running:
    bootstrap agent --bundle %[1]s
  if it is a node already, and only needs new certificates:
    bootstrap pki renew --bundle %[1]s
`, file)
}

// proxyTargets are the targets of this node's proxy, nil if it has none yet.
func proxyTargets(id wire.Identity) (*wire.Targets, error) {
	var t wire.Targets
	err := durable.ReadJSON(id.State(wire.FileTargets), wire.V, &t)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return &t, err
}

func (a *app) pkiRenewCmd() *cobra.Command {
	var bundle string
	var unasked bool
	cmd := &cobra.Command{
		Use:   "renew [--bundle FILE]",
		Short: "Renew the certificates of this node now",
		Long: `renew renews every certificate of this node. Keys, names and addresses stay as
they are.

You rarely need it: agents renew certificates by themselves when less than a
third of their time is left. Nothing has to be restarted afterwards.

A node that has the CA's key signs its own certificates; neither etcd nor an
agent has to run. Any other node asks the agents of the other nodes to sign.
They refuse certificates that have already expired. In that case, make a bundle
on the node that has the CA's key ('bootstrap pki bundle'), and name it here
with --bundle. If the key is on no node, nothing is renewed by itself, and the
bundle begins with 'bootstrap pki requests'.

If another CA signs than before, renew first tries the new certificates on all
agents and etcds, and changes nothing unless they accept them (CANotTrusted).`,
		Example: `  bootstrap pki renew`,
		RunE:    a.verb(func(ctx context.Context, _ []string) error { return a.pkiRenew(ctx, bundle, unasked) }),
	}
	bind(cmd, &bundle, "bundle", "take new keys and certificates from the bundle `FILE` made for this node")
	bind(cmd, &unasked, "skip-trust-check", "WARNING: change to another CA without asking who trusts it")
	a.set.Bind(cmd.Flags(), config.State)
	return cmd
}

func (a *app) pkiRenew(ctx context.Context, bundle string, unasked bool) error {
	id, err := a.node().Identity()
	if err != nil {
		return err
	}
	spec, err := a.node().Spec()
	all := pki.Audience{Self: id, Nodes: pki.Present(spec), Unread: err, Unasked: unasked}
	if bundle != "" {
		b, err := pki.ReadBundle(bundle)
		if err != nil {
			return err
		}
		files, err := all.TakeBundle(ctx, b)
		a.renewed(files)
		if err == nil {
			a.printf("\nthe bundle holds private keys: delete %s\n", bundle)
		}
		return err
	}
	names, err := all.Renew(ctx, pki.Leaves(), time.Now(), func(in map[string]wire.Renewal) (map[string]string, error) {
		return askToRenew(ctx, id, in)
	})
	a.renewed(names)
	if _, own := err.(*wire.Refusal); err != nil && !own { // a refusal of this node has its own way out
		return fmt.Errorf("%w\nIf no agent accepts this node's certificates any more, run this on a node that has the "+
			"CA's key:\n  bootstrap pki bundle --node-name %s --address %s\nThen copy the file here, and run:\n"+
			"  %s\nOr, %s", err, id.Node.Name, id.Node.Address,
			a.toldLine("pki", "renew", "--bundle", id.Node.Name+".bundle.json"), pki.WithoutKey)
	}
	return err
}

// renewed takes names of certificates, or their files.
func (a *app) renewed(what []string) {
	for i, w := range what {
		what[i] = strings.TrimSuffix(filepath.Base(w), ".crt")
	}
	if len(what) > 0 {
		a.printf("renewed: %s\n", strings.Join(what, ", "))
	}
}

func askToRenew(ctx context.Context, id wire.Identity, in map[string]wire.Renewal) (map[string]string, error) {
	spec, err := thisnode.Node{StateDir: id.StateDir}.Spec()
	if err != nil {
		return nil, err
	}
	others := slices.DeleteFunc(spec.Nodes, func(n wire.NodeRef) bool { return n.Name == id.Node.Name })
	conf, err := pki.ClientConfig(id.PKIDir, pki.RoleDriver)
	if err != nil {
		return nil, err
	}
	c := agentclient.NewClient(conf, id.Ports.Agent)
	defer c.Close()
	return c.RenewCerts(ctx, others, in)
}
