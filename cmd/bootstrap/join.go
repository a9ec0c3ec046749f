package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/etcd-selfhost/etcd-selfhost/internal/setup"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

type joinFlags struct {
	token     string
	hashes    []string
	noInstall bool
}

func (a *app) joinCmd() *cobra.Command {
	var f joinFlags
	cmd := &cobra.Command{
		Use:   "join ADDR --token TOKEN --ca-cert-hash sha256:HEX [--node-name NAME] [--address IP]",
		Short: "Make this host a further node of a cluster",
		Long: `join makes this host a further node of an existing cluster.

First run 'bootstrap token create' on a node of the cluster. It prints the whole
command to run here. ADDR is the address of that node's agent, as IP or IP:PORT.

join makes this node's private keys here, and the other node's agent signs the
certificates. No private key is sent, except the CA's, unless the token
withholds it. join sends the token only to an agent that proves to belong to
the CA with the given hash. On a host with systemd, join then runs
'bootstrap install', unless you name another --state-dir.

join does not change etcd. The operator adds the member for this node, or you
do, with 'bootstrap pivot'.

If this host was installed anew and has kept its data disk, join it with its
former name and address. It takes the data over if the cluster still lists that
member, and the member does not run on another machine.

If this host is a node that has lost certificates, as by 'kubeadm reset', join
with a new token gets them back, and leaves everything else as it is.

If the other node does not answer, or its cluster takes no writes, join waits
for --timeout. If it is interrupted, run the same command again. If it was
refused, correct the command: no setting of the failed try stays.`,
		Example: `  bootstrap join 10.0.0.11 --token abc123.0123456789abcdef --ca-cert-hash sha256:HEX

  # Read the token from a file, so that no process list shows it
  bootstrap join 10.0.0.11 --token - --ca-cert-hash sha256:HEX </run/secrets/join-token`,
		Args: cobra.MaximumNArgs(1),
		RunE: a.verb(func(ctx context.Context, args []string) error {
			if len(args) != 1 {
				return config.Usagef("the address of a node is missing; `bootstrap token create`, run on a node of " +
					"the cluster, prints the whole command")
			}
			return a.join(ctx, args[0], f)
		}),
	}
	bind(cmd, &f.token, "token", "`TOKEN` that 'bootstrap token create' printed; - reads it from standard input")
	bind(cmd, &f.hashes, "ca-cert-hash", "`HASH` of the cluster's CA certificate, as sha256:HEX; repeat it for several")
	noInstallFlag(cmd, &f.noInstall)
	a.set.Bind(cmd.Flags(), config.State|config.Node|config.Certs)
	return cmd
}

func (a *app) join(ctx context.Context, addr string, f joinFlags) error {
	host, err := a.joinAddr(addr)
	if err != nil {
		return err
	}
	if err := f.complete(os.Stdin); err != nil {
		return err
	}
	ctx, cancel := a.bounded(ctx)
	defer cancel()
	done, err := setup.Joining{Member: host, Token: f.token, Hashes: f.hashes, Sans: a.set.ExtraSANs,
		Waits: func(why string) { fmt.Fprintf(a.stderr, "waiting: %s\n", text.Plain(why)) }}.Join(ctx, a.set)
	if err != nil {
		return err
	}
	if n := done.ID.Node; len(done.Mended) > 0 {
		a.printf("node %s at %s has joined before, and has the certificates again that it had lost: %s\n", n.Name,
			n.Address, strings.Trim(fmt.Sprint(done.Mended), "[]"))
	} else if done.Before {
		a.printf("node %s at %s has joined before; there is nothing to do\n", n.Name, n.Address)
	} else {
		a.printf("node %s at %s has joined the cluster of %s\n", n.Name, n.Address, addr)
	}
	if done.Kept != nil {
		a.printf("it has taken over the data of member %s, which the cluster still lists\n", done.Kept.MemberID)
	}
	if ports := done.UnusedPorts(a.set); len(ports) > 0 {
		a.printf("all nodes have the same ports, so this one has %s, and not what was given\n",
			strings.Join(ports, ", "))
	}
	return a.afterJoin(ctx, done, host, f.noInstall)
}

// pasted takes away what copying adds to a word: line breaks, blanks and quotes.
func pasted(s string) string {
	return strings.Trim(strings.Join(strings.Fields(s), ""), `"'“”‘’`)
}

// readToken reads lines until they make a token, because a pipe may stay open after it. From a
// terminal it reads one line.
func readToken(in *os.File) string {
	var read []byte
	for lines := bufio.NewReader(io.LimitReader(in, 4096)); ; {
		line, err := lines.ReadBytes('\n')
		read = append(read, line...)
		token := pasted(string(text.Decode(read)))
		if err != nil || wire.IsToken(token) || term.IsTerminal(int(in.Fd())) {
			return token
		}
	}
}

// complete reads the token from stdin if that was asked for, and checks token and hashes.
func (f *joinFlags) complete(stdin *os.File) error {
	if f.token = pasted(f.token); f.token == "-" {
		if f.token = readToken(stdin); f.token == "" {
			return config.Usagef("--token -: there is nothing on standard input")
		}
	}
	if f.token == "" || len(f.hashes) == 0 {
		return config.Usagef("--token and --ca-cert-hash are needed; `bootstrap token create`, run on a node of the " +
			"cluster, prints both")
	}
	for _, h := range f.hashes {
		if err := pki.CheckPin(h); err != nil {
			return config.Usagef("--ca-cert-hash: %v", err)
		}
	}
	if !wire.IsToken(f.token) { // not repeated here: most of it may be right
		return config.Usagef("--token: these %d characters are no token, which is 6 small letters or digits, a dot "+
			"and 16 more; copy it again from the output of `bootstrap token create`", len([]rune(f.token)))
	}
	return nil
}

func (a *app) joinAddr(addr string) (string, error) {
	addr = strings.TrimSuffix(strings.TrimPrefix(addr, "https://"), "/")
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		host, port = addr, fmt.Sprint(a.set.Ports.Agent)
	}
	if err := config.Address(host); err != nil {
		return "", config.Usagef("whom to join: %v", err)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", config.Usagef("whom to join: %q is no port (1 to 65535)", port)
	}
	return net.JoinHostPort(host, port), nil
}

func (a *app) afterJoin(ctx context.Context, done setup.Joined, asked string, noInstall bool) error {
	installed, err := a.installHere(ctx, noInstall)
	if err != nil {
		return err
	}
	state := text.Word(done.ID.StateDir)
	if !installed {
		a.printf("\nnext:\n  start the agent, and keep it running:\n    bootstrap agent --state-dir %s\n", state)
	}
	switch {
	case done.Kept != nil:
		a.printf("  the operator starts the member by itself; without one, run here:\n"+
			"    bootstrap pivot --state-dir %s --agents %s\n", state, text.Word(asked))
	case !installed:
		a.printf("  the operator adds this node's member by itself; without one, on a member:\n"+
			"    bootstrap pivot --nodes NAME=IP,…,%s=%s\n", done.ID.Node.Name, done.ID.Node.Address)
	}
	return nil
}
