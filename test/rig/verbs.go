package rig

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/lab"
)

// Says runs a command line on n until it ends with code and says all of want, wherever its lines break.
func (l *Lab) Says(n *lab.Node, line string, code int, want ...string) (r Ran) {
	l.t.Helper()
	l.Eventually(2*time.Minute, fmt.Sprintf("%s to end with %d and say %q", line, code, want), func() (bool, string) {
		r = l.Run(append(strings.Fields(line), "--state-dir", n.StateDir())...)
		said := strings.Join(strings.Fields(r.Stdout+r.Stderr), " ")
		lacks := slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(said, w) })
		return r.Code == code && !lacks, r.String()
	})
	return r
}

// JoinByToken makes n a node with a token of from, and starts its agent.
func (l *Lab) JoinByToken(ctx context.Context, n, from *lab.Node, tokenFlags ...string) {
	l.t.Helper()
	told := l.Says(from, "token create --print-join-command "+strings.Join(tokenFlags, " "), 0)
	args := append(strings.Fields(told.Stdout)[1:], "--node-name", n.Name, "--address", n.Ref.Address,
		"--proxy-address", n.Ref.ProxyAddress, "--state-dir", n.StateDir(), "--data-dir", n.DataDir(),
		"--pki-dir", n.PKIDir())
	for i := range lab.MaxNodes {
		args = append(args, "--extra-sans", l.Block.Proxy(i))
	}
	if r := l.Run(args...); r.Code != 0 {
		l.t.Fatal(r)
	}
	Must(l.t, n.StartAgent())
	l.Eventually(time.Minute, "the agent of "+n.Name, func() (bool, string) {
		seen := l.LookFrom(ctx, slices.Index(l.Nodes, n)).Node(n.Name)
		return seen != nil && seen.Obs != nil, "it is silent"
	})
}
