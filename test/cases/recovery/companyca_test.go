//go:build cases || sweep

package recovery

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/lab"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/test/companyca"
	"github.com/etcd-selfhost/etcd-selfhost/test/rig"
)

// T4: three nodes of a CA whose key is on none of them, installed and renewed by the runbook.
func TestCompanyCA(t *testing.T) {
	ctx := rig.Context(t, 5*time.Minute)
	l := &loss{Lab: rig.New(t, 3), t: t}
	root := companyca.Root(t, "company root")
	rig.Must(t, os.WriteFile(filepath.Join(l.Dir, "etcd-ca.crt"), root.Cert.Raw, 0o600))
	l.follow("company-ca", func(b *book) {
		first, second := root.Sub("issuer 1"), root.Sub("issuer 2")
		b.installSigned(ctx, first)
		b.served(first.Cert)
		for _, verb := range []string{"token create", "pki renew"} {
			b.runOn(1, verb, 3, "NoCAKey", "`bootstrap pki requests`")
		}
		for _, n := range b.Nodes {
			b.on(n, "again")
			if n == b.Nodes[0] {
				b.on(n, "operator")
			}
			second.SignAll(n.Dir+"/requests", n.Dir+"/signed", companyca.Lasts(pki.DefaultLeafLife))
			b.says(b.on(n, "renew"), "renewed: server, peer")
		}
		b.served(second.Cert)
		b.restartNode(ctx, 2) // its peers see the new certificates only on new connections
		b.look("look", "first certificate to expire")
		if k := b.Led(ctx).CAKeySafe(); k.Reason != "CAElsewhere" {
			b.t.Errorf("a company's CA is taken for a lost key: %v", k)
		}
		b.operatorDrives()
	})
}

// on runs a block that the page has once for all nodes. The node's settings are in its environment.
func (b *book) on(n *lab.Node, name string, instead ...string) string {
	b.t.Helper()
	for _, x := range b.blocks {
		if x.name == name {
			x.used, x.node = false, n.Name
		}
	}
	defer func() { b.instead, b.env = nil, nil }()
	b.instead = append(instead, "/root/etcd-ca.crt", b.Dir+"/etcd-ca.crt", "/root", n.Dir, "10.0.0.11", n.Ref.Address)
	b.env = []string{"ETCD_SELFHOST_NODE_NAME=" + n.Name, "ETCD_SELFHOST_PROXY_ADDRESS=" + n.Ref.Proxy(),
		"ETCD_SELFHOST_DATA_DIR=" + n.DataDir(), "ETCD_SELFHOST_PKI_DIR=" + n.PKIDir(),
		"ETCD_SELFHOST_EXTRA_SANS=" + strings.Join(pki.ProxyAddresses(b.Refs()), ",")}
	return b.run(name)
}

func (b *book) installSigned(ctx context.Context, ca *companyca.CA) {
	for i, n := range b.Nodes {
		b.on(n, "requests")
		if i == 2 {
			b.on(n, "rsa")
		}
		ca.SignAll(n.Dir+"/requests", n.Dir+"/signed")
		if said := b.on(n, "bundle"); i == 0 {
			b.on(n, "init")
		} else {
			n.AgentFlags = strings.Fields(regexp.MustCompile(`bootstrap agent .*`).FindString(said))[2:]
		}
		rig.Must(b.t, n.StartAgent())
	}
	rig.Must(b.t, b.AwaitSeed(ctx))
	rig.Must(b.t, b.AwaitAgents(ctx, b.Nodes...))
	b.run("pivot")
}

// served wants every port of every node to show a certificate of issuer.
func (l *loss) served(issuer *x509.Certificate) {
	l.t.Helper()
	for _, n := range l.Nodes {
		conf, err := pki.ClientConfig(n.PKIDir(), pki.RoleEtcdClient)
		rig.Must(l.t, err)
		for _, port := range []int{wire.DefaultPorts.Client, wire.DefaultPorts.Peer, wire.DefaultPorts.Agent} {
			c, err := tls.Dial("tcp", n.Ref.HostPort(port), conf)
			rig.Must(l.t, err)
			if err := c.ConnectionState().PeerCertificates[0].CheckSignatureFrom(issuer); err != nil {
				l.t.Errorf("%s, port %d: %v", n.Name, port, err)
			}
			_ = c.Close()
		}
	}
}

// operatorDrives hands the cluster to an operator, through an apiserver that has a signed certificate too.
func (b *book) operatorDrives() {
	k := b.StartKube(0)
	k.AddNodes(0, len(b.Nodes))
	install := "pivot --install-operator --kubeconfig " + k.Admin + " " + b.NodesFlag(len(b.Nodes))
	b.runOn(0, install, 3, "NoCAKey", "`bootstrap pki requests --operator`")
	kubectl := filepath.Join(filepath.Dir(rig.KubeAPIServer(b.t)), "kubectl")
	b.on(b.Nodes[0], "secret", "kubectl", kubectl+" --kubeconfig "+k.Admin)
	b.runOn(0, install+" --operator-wait 0", 0)
	k.StartOperator(1, k.OperatorKubeconfig())
	b.runOn(0, install, 0, "the operator has taken over")
}

func (l *loss) fileBytes(path string) []byte {
	b, err := os.ReadFile(path)
	rig.Must(l.t, err)
	return b
}

func (l *loss) restartNode(ctx context.Context, i int) {
	rig.Must(l.t, l.Nodes[i].Kill("all"))
	rig.Must(l.t, l.Nodes[i].StartAgent())
	rig.Must(l.t, l.Nodes[i].AwaitWritable(ctx))
	l.CheckMembers(ctx)
}

// runOn runs a command line on node i until it ends with code and says all of want.
func (l *loss) runOn(i int, line string, code int, want ...string) {
	l.t.Helper()
	l.Says(l.Nodes[i], line, code, want...)
}

// T5: a second CA of the same name is put beside the first. It signs nothing until all trust it.
func TestSecondCA(t *testing.T) {
	ctx := rig.Context(t, 5*time.Minute)
	l := newLoss(t)
	one, dir := l.Nodes[0], filepath.Join(t.TempDir(), "etcd")
	_, _, err := pki.EnsureNode(pki.Params{PKIDir: dir, Node: one.Ref})
	rig.Must(t, err)
	second, err := tls.LoadX509KeyPair(dir+"/ca.crt", dir+"/ca.key")
	rig.Must(t, err)
	both := append(l.fileBytes(one.PKIDir()+"/ca.crt"), l.fileBytes(dir+"/ca.crt")...)
	for _, n := range l.Nodes {
		rig.Must(t, durable.WriteFile(n.PKIDir()+"/ca.crt", both, 0o644))
	}
	rig.Must(t, os.Rename(dir+"/ca.key", one.PKIDir()+"/ca.key"))
	before := l.fileBytes(one.PKIDir() + "/server.crt")

	l.runOn(0, "pki renew", 3, "CANotTrusted", "the agent of cp-2 refuses it", "the member of cp-1")
	l.runOn(1, "pki renew", 3, "CANotTrusted on cp-1")
	l.runOn(0, "token create", 3, "CANotTrusted")
	l.runOn(0, "pki bundle --node-name cp-1 --address "+one.Ref.Address+" --out "+dir+"/bundle", 0)
	l.runOn(0, "pki renew --bundle "+dir+"/bundle", 3, "CANotTrusted")
	l.restartNode(ctx, 0)
	l.restartNode(ctx, 1)
	rig.Must(t, l.Nodes[2].Kill("agent"))
	l.runOn(0, "pki renew", 3, "the agent of cp-3 has not accepted it")
	rig.Must(t, l.Nodes[2].StartAgent())
	l.runOn(0, "pki renew", 3, "): the member of cp-3")
	if !bytes.Equal(before, l.fileBytes(one.PKIDir()+"/server.crt")) {
		t.Fatal("a refused renewal has changed a certificate")
	}
	l.restartNode(ctx, 2)
	l.runOn(0, "pki renew", 0)
	l.runOn(1, "pki renew", 0)
	rig.Must(t, l.Nodes[1].Kill("agent"))
	l.runOn(2, "pki renew --skip-trust-check", 0)
	l.restartNode(ctx, 1)
	l.served(second.Leaf)
}
