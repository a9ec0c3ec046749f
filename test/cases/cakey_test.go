//go:build cases || sweep

package cases

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/lab"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/test/rig"
)

func keyIs(t *testing.T, n *lab.Node, want wire.CAKeyState) {
	t.Helper()
	if got := pki.KeyState(n.Identity()); got != want {
		t.Fatalf("the CA's key on %s is %q, want %q", n.Name, got, want)
	}
}

// The key goes from cp-1 to cp-2 by itself, and to cp-3, whose token withheld it, only by a person's word.
func TestCAKeyStaysInTheCluster(t *testing.T) {
	t.Parallel()
	l := rig.Up(t, 2)
	ctx := rig.Context(t, 5*time.Minute)
	one, two := l.Nodes[0], l.Nodes[1]
	three, err := l.Add()
	rig.Must(t, err)
	l.JoinByToken(ctx, three, one, "--with-ca-key=false")
	ran(t, l, l.PivotArgs(0))
	l.Says(two, "status", 0, "CAKeySafe False only cp-1 has the CA's key")
	l.Says(two, "pki share-key", 3, "NoCAKey", "only cp-1")
	l.Says(two, "pki new-ca", 3, "CAKeyExists on cp-1")
	l.Says(one, "pki share-key cp-2 cp-9", 2, "no node")
	keyIs(t, two, wire.CAKeyAbsent)

	l.Says(one, "reset --yes", 0)
	keyIs(t, two, wire.CAKeyHeld)
	l.Says(two, "pki share-key", 0, "cp-3 stays without")
	l.Says(two, "reset --yes", 3, "LastCAKey", "bootstrap pki share-key cp-3")
	keyIs(t, three, wire.CAKeyDeclined)
	l.Says(two, "pki share-key cp-3", 0, "cp-3 has the CA's key")
	l.Says(two, "reset --yes", 0)
	keyIs(t, two, wire.CAKeyAbsent)
	l.Says(three, "token create", 0)
}

func TestResetThatLeavesItsMemberLeavesTheKey(t *testing.T) {
	t.Parallel()
	l := rig.Up(t, 2)
	ran(t, l, l.PivotArgs(0))
	rig.Must(t, l.Nodes[0].Kill("all"))
	l.Says(l.Nodes[0], "reset --yes --leave-member", 0)
	keyIs(t, l.Nodes[1], wire.CAKeyHeld)
}

func TestOperatorGetsNoCAKey(t *testing.T) {
	t.Parallel()
	n, ctx := rig.Up(t, 1).Nodes[0], t.Context()
	key, csr, err := pki.NewDriverRequest(n.Name) // it can have any name signed
	rig.Must(t, err)
	cert, err := pki.SignDriver(n.PKIDir(), csr, time.Now())
	rig.Must(t, err)
	ca, err := pki.CACert(n.PKIDir())
	rig.Must(t, err)
	conf, _, err := pki.DriverConfigPEM([]byte(ca), cert, key)
	rig.Must(t, err)
	c := agentclient.NewClient(conf, wire.DefaultPorts.Agent)
	defer c.Close()
	_, token := c.TokenCreate(ctx, n.Ref.Address, wire.TokenRequest{TTLMillis: 1000})
	_, trust := agentclient.Call(ctx, c, n.Ref.Address, wire.RPCCATrust, wire.TrustRequest{Cert: ca})
	for what, err := range map[string]error{"a token": token, "a further CA": trust} {
		if no := new(agentclient.StatusError); !errors.As(err, &no) || no.Code != http.StatusForbidden {
			t.Errorf("%s: %v", what, err)
		}
	}
}
