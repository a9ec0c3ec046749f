//go:build cases || sweep

package recovery

import (
	"context"
	"crypto/tls"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/lab"
	"github.com/etcd-selfhost/etcd-selfhost/test/rig"
)

// The only node with the CA's key dies. The two others get a new CA by the runbook, and take writes all along.
func TestNewCA(t *testing.T) {
	ctx := rig.Context(t, 10*time.Minute)
	newLoss(t).follow("ca-key", func(b *book) {
		two, three := b.Nodes[1], b.Nodes[2]
		k := b.StartKube(1)
		k.AddNodes(0, 3)
		b.Says(two, "pivot --install-operator --operator-wait 0 --kubeconfig "+k.Admin, 0)
		b.on(two, "secret", "kubectl", filepath.Join(filepath.Dir(k.Binary), "kubectl")+" --kubeconfig "+k.Admin)
		k.DeleteNode("cp-1")
		k.Kill()
		rig.Must(b.t, b.Nodes[0].Kill("all"))
		b.Says(two, "pki new-ca", 3, "CAKeyExists on cp-1", "bootstrap pivot --remove cp-1 --lost cp-1")
		b.run("gone")
		b.Says(two, "status --wait", 0, "no node has the CA's key", "bootstrap pki new-ca", "CAKeyLost")

		b.writing(ctx, two, func() {
			b.says(b.run("new"), "cp-3 has the new CA", "fewer than three members")
			b.Says(three, "pki new-ca", 3, "begun there")
			b.Says(two, "pki new-ca", 0)
			b.Says(two, "pki renew", 3, "CANotTrusted")
			b.rebootAside(ctx, three, two)
		})
		b.writing(ctx, three, func() {
			b.rebootAside(ctx, two, three)
			b.on(two, "renew")
			b.on(three, "renew")
			b.run("share")
		})

		rig.Must(b.t, k.Start())
		rig.Must(b.t, k.AwaitReady(ctx))
		four, err := b.Add()
		rig.Must(b.t, err)
		b.JoinByToken(ctx, four, three)
		k.AddNodes(3, 4)
		k.StartOperator(1, k.OperatorKubeconfig())
		b.on(two, "operator", "--install-operator", "--install-operator --timeout 2m --kubeconfig "+k.Admin)
		b.Says(two, "status", 0, "quorum held 3/3")
		ca, err := tls.LoadX509KeyPair(four.PKIDir()+"/ca.crt", four.PKIDir()+"/ca.key")
		rig.Must(b.t, err)
		b.Nodes = b.Nodes[1:]
		b.served(ca.Leaf)
	})
}

// rebootAside reboots n while its member is out of the cluster.
func (b *book) rebootAside(ctx context.Context, n, stays *lab.Node) {
	b.on(stays, "out", "cp-3", n.Name)
	rig.Must(b.t, n.Kill("all"))
	rig.Must(b.t, stays.AwaitWritable(ctx))
	rig.Must(b.t, n.StartAgent())
	b.Says(n, "token list", 0)
	b.on(stays, "in")
}

// writing has a client write through n's proxy during do. A member's removal can cut off the write in flight.
func (b *book) writing(ctx context.Context, n *lab.Node, do func()) {
	w, err := lab.StartPacedWriters(ctx, n, 1, "/ca/"+n.Name, 5*time.Millisecond)
	rig.Must(b.t, err)
	do()
	w.Stop()
	c, err := n.Client()
	rig.Must(b.t, err)
	defer c.Close()
	lost, err := w.Lost(ctx, c)
	rig.Must(b.t, err)
	ok, failed, errs := w.Counts()
	b.t.Logf("%d writes, %d failed, longest gap %s", ok, failed, w.Gap())
	if ok == 0 || failed > 3 || len(lost) > 0 {
		b.t.Errorf("%d writes, failed %v, lost %v", ok, errs, lost)
	}
}
