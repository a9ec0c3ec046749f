package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/internal/look"
	"github.com/etcd-selfhost/etcd-selfhost/internal/thisnode"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/config"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/report"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/restore"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/seedbuild"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
	"github.com/spf13/cobra"
)

type lookFlags struct {
	archiveFlags
	past              thisnode.Past
	to, in, apiserver string
	port, apiPort     int
	loss              bool
}

func (a *app) archivePastCmd() *cobra.Command {
	var f lookFlags
	cmd := &cobra.Command{
		Use:   "look [--url URL] [--to MOMENT] [--apiserver]",
		Short: "Serve the data of an earlier moment on this machine, until Ctrl-C",
		Long: `look restores the data of an earlier moment to a temporary folder, and serves it
as an etcd on a local port until you press Ctrl-C. Then it removes everything.

Use it to get back a deleted object without touching the cluster. Neither the
cluster nor the archive is changed. look prints the command with which you can
read the data. The port asks for a client certificate of the cluster's etcd.

With --apiserver, look also starts a second kube-apiserver with the flags and
keys of this node's own. Then 'kubectl get … -o yaml' from that one, and
'kubectl apply' to the real one, bring back a single object or namespace.
kubelet starts it as a static pod; if your apiserver is no static pod, name its
program with --apiserver=PATH.

'bootstrap archive find' finds the moment, and
'bootstrap archive restore --help' lists the ways to write it.`,
		Example: `  bootstrap archive look --to 'yesterday 14:03' --apiserver
  bootstrap archive look --url file:///backup/etcd --to '10m ago' --age-key /root/age.key`,
		RunE: a.verb(func(ctx context.Context, _ []string) error { return a.archiveLook(ctx, f) }),
	}
	bind(cmd, &f.url, "url", "`URL` of the archive (default: this cluster's archive)")
	pastFlag(cmd, &f.past)
	fl := cmd.Flags()
	fl.StringVar(&f.to, "to", "latest",
		"serve the data as of `MOMENT`: latest, a time as '14:03' or '10m ago', revision:N or index:N")
	bind(cmd, &f.epoch, "epoch", "`NUMBER` of the epoch (default: the one that has the moment)")
	bind(cmd, &f.key, "age-key", "open encrypted objects with the age identity in `FILE`")
	bind(cmd, &f.loss, "accept-loss", "WARNING: if part of the archive is missing, serve only what precedes it")
	fl.StringVar(&f.in, "in", "/var/tmp",
		"restore in a new folder below `DIR`, with space for three times the database")
	fl.IntVar(&f.port, "port", 2399, "local `PORT` of the etcd")
	bind(cmd, &f.apiserver, "apiserver", "also start a second kube-apiserver: by kubelet, or with =`PATH` that program")
	fl.Lookup("apiserver").NoOptDefVal = look.ByPod
	fl.IntVar(&f.apiPort, "apiserver-port", 7443, "local `PORT` of the second kube-apiserver")
	a.set.Bind(fl, config.State)
	bind(cmd, &a.set.EtcdBinary, "etcd-binary", "`PATH` of an etcd of the data's minor version (default: this node's)")
	bind(cmd, &a.set.ManifestDir, "manifest-dir", "`DIR` that has the manifests of kubelet's static pods")
	return cmd
}

func (a *app) archiveLook(ctx context.Context, f lookFlags) error {
	target, err := a.moment("--to", f.to)
	if err != nil {
		return err
	}
	if err := a.ownArchive(&f.archiveFlags); err != nil {
		return err
	}
	l := look.Server{Printer: a.out(), StateDir: a.set.StateDir, ManifestDir: a.set.ManifestDir, Apiserver: f.apiserver,
		APIPort: f.apiPort}
	if f.apiserver != "" {
		if _, err := l.FindApiserver(); err != nil { // before minutes of restoring
			return err
		}
	}
	s, keys, err := f.openWithKeys(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	listen, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", f.port))
	if err != nil {
		return fmt.Errorf("%w; choose another port with --port", err)
	}
	defer listen.Close()
	dir, err := os.MkdirTemp(f.in, "look-")
	if err != nil {
		return fmt.Errorf("%w; name a folder with enough space: --in DIR", err)
	}
	defer tidyFirst(dir)() // a second Ctrl-C must not leave Secrets and a manifest behind
	defer os.RemoveAll(dir)
	b, _, err := a.seedMade(ctx, seedbuild.Options{Name: "look", PeerURL: "http://127.0.0.1:2380",
		Token: filepath.Base(dir)})
	if err != nil {
		return err
	}
	o := f.past.Of(a.node(), restore.Options{Store: s, Epoch: f.epoch, To: target, Keys: keys, AcceptLoss: f.loss,
		Build: b, Waiting: a.waiting(f.url), Progress: a.meter("restoring"), Log: a.log})
	seen, err := restore.Foresee(ctx, o)
	if err != nil {
		return err
	}
	a.sayf("from      %s, full snapshot at entry %d\n", seen.Timeline, seen.Full.Last)
	a.sayf("reaches   entry %d, revision %d%s\n", seen.End.Index, seen.End.Revision, momentText(seen.End))
	for _, n := range seen.Notes.All() {
		a.sayf("note      %s\n", n)
	}
	return l.Restore(ctx, o, listen, dir)
}

func (a *app) archiveFindCmd() *cobra.Command {
	var f archiveFlags
	var p thisnode.Past
	var since string
	cmd := &cobra.Command{
		Use:   "find TEXT [--since MOMENT]",
		Short: "Find out when keys were last written or deleted",
		Long: `find lists the keys that contain TEXT and were written or deleted since a given
time, each with its last change. If keys were deleted, it prints the command
that shows the data just before that.

Use it to find the moment for 'bootstrap archive look' or
'bootstrap archive restore'.

The apiserver writes most keys under a condition, and a log does not say whether
the condition was true. Those lines are marked with an 'if'.`,
		Example: `  bootstrap archive find /shop/
  bootstrap archive find /shop/ --since 'yesterday 08:00' --age-key /root/age.key`,
		Args: wordOf("a part of the keys' names, as /NAMESPACE/"),
	}
	cmd.RunE = a.verb(func(ctx context.Context, args []string) error {
		return a.archiveFind(ctx, f, p, args[0], since)
	})
	f.bind(cmd)
	pastFlag(cmd, &p)
	fl := cmd.Flags()
	fl.StringVar(&since, "since", "24h ago", "begin at this `MOMENT`, a time such as '14:03' or '24h ago'")
	bind(cmd, &f.epoch, "epoch", "search the epoch with this `NUMBER` (default: the newest)")
	bind(cmd, &f.key, "age-key", "open encrypted objects with the age identity in `FILE`")
	a.set.Bind(fl, config.State)
	return cmd
}

func (a *app) archiveFind(ctx context.Context, f archiveFlags, p thisnode.Past, word, since string) error {
	from, err := restore.ParseTarget(since)
	if err != nil {
		return config.Usagef("--since: %w", err)
	}
	if from.Time.IsZero() {
		return config.Usagef("--since %s is not a time; write it as '14:03' or '24h ago'", since)
	}
	if err := a.ownArchive(&f); err != nil {
		return err
	}
	s, keys, err := f.openWithKeys(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	found, err := restore.Find(ctx,
		p.Of(a.node(), restore.Options{Store: s, Epoch: f.epoch, Keys: keys, Progress: a.meter("reading")}), word,
		from.Time)
	if err != nil {
		return err
	}
	if f.out == "json" {
		return report.JSON(a.stdout, struct {
			V int `json:"v"`
			restore.Found
		}{1, found})
	}
	before := uint64(0)
	for _, c := range found.Changes {
		if c.Deleted && before == 0 {
			before = c.Entry - 1
		}
		what, key := report.Change(c.Write)
		a.printf("%-10s %-9d %s  %s\n", what, c.Entry, clockText(c.Time), key)
	}
	switch {
	case len(found.Changes) == 0:
		a.sayf("no key with %s was written since %s in %s\n", word, text.Time(from.Time), found.Timeline)
	case before > 0:
		look := []string{"archive", "look", "--to", fmt.Sprint("index:", before)}
		for _, name := range []string{"age-key", "cluster", "epoch", "branch"} { // an index counts in one past only
			if flag := a.called.Flag(name); flag != nil && flag.Changed {
				look = append(look, "--"+name, text.Word(flag.Value.String()))
			}
		}
		a.sayf("before the first of these deletions: %s\n", a.toldLine(look...))
	}
	return nil
}

func clockText(t time.Time) string {
	if t.IsZero() {
		return "at a time that is not noted"
	}
	return text.Time(t)
}
