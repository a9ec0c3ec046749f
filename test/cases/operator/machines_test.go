//go:build cases || sweep

package operatorcases

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/operator"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/lab"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/test/rig"
)

// Three machines, of which only the first has the CA's key, are replaced one by one as Cluster API does
// it. The new ones take a fourth, and renew their certificates and the operator's.
func TestAllMachinesReplaced(t *testing.T) {
	ctx := rig.Context(t, 15*time.Minute)
	l := rig.Up(t, 3)
	l.Says(l.Nodes[0], "pivot "+l.NodesFlag(3), 0)
	newest, err := l.Add()
	rig.Must(t, err)
	l.JoinByToken(ctx, newest, l.Nodes[0])
	d := &day{Lab: l, t: t, k: l.StartKube(3)} // on the one machine that sees the whole story
	d.k.AddNodes(0, 3)
	d.op = d.k.StartOperator(1, d.k.Install())
	d.w, err = lab.StartPacedWriters(ctx, newest, 1, "/machines/", 20*time.Millisecond)
	rig.Must(t, err)
	d.k.Cluster("etcd", v1alpha1.EtcdClusterSpec{})
	d.runs(3, says(v1alpha1.ConditionCAKeySafe, "False", driver.ReasonOneCAKey),
		says(v1alpha1.ConditionDegraded, "False", operator.ReasonAsExpected))
	d.Eventually(slow, "a Warning", func() (bool, string) {
		out, _ := d.k.Kubectl("", "-n", "kube-system", "get", "events", "--field-selector=type=Warning")
		return strings.Contains(out, "only cp-1 has the CA's key"), out
	})

	for i, old := range l.Nodes[:3] {
		d.replaceMachine(old, newest)
		// The lab has no place for seven, so the next machine gets the one that is free now.
		name := fmt.Sprint("cp-", 5+i)
		old.Name, old.Dir = name, filepath.Join(l.Dir, name)
		old.Ref.Name, old.Ref.Address = name, l.Block.IP(41+i)
		rig.Must(t, os.Mkdir(old.Dir, 0o700))
		l.JoinByToken(ctx, old, newest)
		if newest = old; pki.KeyState(newest.Identity()) != wire.CAKeyHeld {
			t.Fatalf("%s has joined without the CA's key", name)
		}
	}
	for _, n := range l.Nodes {
		l.Says(n, "pki renew", 0, "renewed: server, peer")
	}
	d.operatorRenews(newest)
	d.replaceMachine(l.Nodes[1], newest)
	d.runs(3, says(v1alpha1.ConditionCAKeySafe, "True", driver.ReasonCAKeyHeld))
	d.end(ctx, 10)
}

// replaceMachine: the Node of a machine that has joined appears, the old Node is deleted, and the old
// machine is switched off.
func (d *day) replaceMachine(old, next *lab.Node) {
	d.t.Helper()
	d.k.AddNode(next.Name, next.Ref.Address)
	d.k.DeleteNode(old.Name)
	d.runs(3, func(c *v1alpha1.EtcdCluster) bool {
		return !slices.ContainsFunc(c.Status.Members, func(m v1alpha1.MemberStatus) bool { return m.Node == old.Name })
	})
	rig.Must(d.t, old.Kill("all"))
}

// operatorRenews gives the operator a certificate that it has to replace at once.
func (d *day) operatorRenews(n *lab.Node) {
	d.t.Helper()
	d.k.Identity(n.PKIDir())
	d.Eventually(slow, "the operator to renew its certificate", func() (bool, string) {
		var s corev1.Secret
		name := types.NamespacedName{Namespace: "kube-system", Name: operator.DefaultSecret}
		if err := d.k.API.Get(d.t.Context(), name, &s); err != nil {
			return false, err.Error()
		}
		_, leaf, err := pki.DriverConfigPEM(s.Data["ca.crt"], s.Data["tls.crt"], s.Data["tls.key"])
		rig.Must(d.t, err)
		return leaf.Subject.CommonName == "operator", leaf.Subject.String()
	})
}
