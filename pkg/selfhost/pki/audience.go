package pki

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// etcd reads its own certificate at each handshake, but ca.crt only when it starts (etcd 3.7.3,
// client/pkg/transport/listener.go, ServerConfig). So do agents and proxies. A CA that was added to
// the file since is trusted by none of them.

// trustDeadline bounds the question to one port.
const trustDeadline = 5 * time.Second

// restartAll is what makes a new CA trusted.
const restartAll = "the new CA in ca.crt of every node, and agent, proxy, member and apiserver restarted since, " +
	"one node at a time"

// CAInUse refuses the CA's key in pkiDir if another CA of ca.crt has signed the node's own
// certificate. Nobody can ask a proxy or an apiserver whom it trusts, so the first use of a new CA
// is left to a person.
func CAInUse(pkiDir string) error {
	ca, err := readCA(pkiDir)
	own := presentCerts(pkiDir, Agent)
	if err != nil || ca.cert == nil || own == nil {
		return err
	}
	if signedBy(own[0], own[1:], []*x509.Certificate{ca.cert}) || !signedBy(own[0], own[1:], ca.certs) {
		return nil
	}
	return &wire.Refusal{Name: "CANotTrusted", Node: own[0].Subject.CommonName,
		Found: fmt.Sprintf("%s is the key of a new CA (%s)", KeyFile(pkiDir, CA), ca.cert.Subject),
		Want:  restartAll + "; then `bootstrap pki renew` on this node"}
}

// Audience is who has to accept a node's certificates.
type Audience struct {
	Self wire.Identity
	// Nodes may include the node itself.
	Nodes []wire.NodeRef
	// Unread is why the nodes are not known. It matters only for a change of the CA.
	Unread error
	// Unasked: a person vouches that all trust the CA.
	Unasked bool
}

// Present returns the nodes of a spec without those that were taken out as lost.
func Present(spec wire.Spec) []wire.NodeRef {
	spec.Leaving = slices.DeleteFunc(slices.Clone(spec.Leaving), func(l wire.Leaving) bool { return l.Lost != "" })
	return spec.Known()
}

func (a Audience) others() []wire.NodeRef {
	return slices.DeleteFunc(slices.Clone(a.Nodes), func(n wire.NodeRef) bool { return n.Name == a.Self.Node.Name })
}

// Renew is like the function Renew, but changes to another CA only if all agents and etcds accept it.
func (a Audience) Renew(ctx context.Context, names []Name, now time.Time, ask Signer) ([]string, error) {
	dir := a.Self.PKIDir
	certs, err := renewed(dir, names, now, func(in map[string]wire.Renewal) (map[string]string, error) {
		certs, err := ask(in)
		if NobodySigns(err) {
			err = a.Self.Refusal("NoCAKey", "no node that it knows has the key either",
				"certificates that are signed elsewhere: run `bootstrap pki requests` on this node; "+LostKey, "")
		}
		return certs, err
	})
	if err != nil {
		return nil, err
	}
	pairs := map[Name]PEMPair{}
	for _, n := range names {
		key, err := os.ReadFile(KeyFile(dir, n))
		if err != nil {
			return nil, err
		}
		pairs[n] = PEMPair{Cert: certs[string(n)], Key: string(key)}
	}
	if err := a.accepts(ctx, pairs); err != nil {
		return nil, err
	}
	return takeRenewed(dir, certs)
}

// TakeBundle is like the function TakeBundle, with the same care as Renew.
func (a Audience) TakeBundle(ctx context.Context, b *Bundle) ([]string, error) {
	p := Params{PKIDir: a.Self.PKIDir, Node: a.Self.Node}
	if b.isFor(p.Node) == nil && b.answers(a.Self.StateDir) && presentCerts(p.PKIDir, CA) == nil {
		// `kubeadm reset` has deleted the CA, and a person has named it on this very node.
		if err := Mend(a.Self, b); err != nil {
			return nil, err
		}
	}
	if _, err := b.pairsFor(&p); err != nil {
		return nil, err
	}
	if err := a.accepts(ctx, b.Leaves); err != nil {
		return nil, err
	}
	return TakeBundle(p, b)
}

// accepts tries each pair that is of another CA than the one it replaces.
func (a Audience) accepts(ctx context.Context, pairs map[Name]PEMPair) error {
	ca, err := readCA(a.Self.PKIDir)
	if err != nil || a.Unasked {
		return err
	}
	for _, k := range leaves {
		p, ok := pairs[k.name]
		if !ok {
			continue
		}
		next, err := parseCerts([]byte(p.Cert))
		if err != nil {
			return fmt.Errorf("new certificate %s: %w", k.name, err)
		}
		if !ca.changes(presentCerts(a.Self.PKIDir, k.name), next) {
			continue
		}
		if a.Unread != nil {
			return a.Self.Refusal("CANotTrusted", "a new CA has signed, and the other nodes are not known: "+
				a.Unread.Error(), restartAll+"; then --skip-trust-check", "")
		}
		pair, err := tls.X509KeyPair([]byte(p.Cert), []byte(p.Key))
		if err != nil {
			return fmt.Errorf("new certificate %s: %w", k.name, err)
		}
		if against := a.try(ctx, &pair, ca); against != "" {
			return a.Self.Refusal("CANotTrusted", fmt.Sprintf("a new CA has signed (%s): %s", next[0].Issuer, against),
				restartAll+"; --skip-trust-check goes on without an answer", "")
		}
	}
	return nil
}

// changes reports whether a CA that vouches for the present chain does not vouch for the next one.
func (a authority) changes(present, next []*x509.Certificate) bool {
	return present != nil && slices.ContainsFunc(a.certs, func(c *x509.Certificate) bool {
		one := []*x509.Certificate{c}
		return signedBy(present[0], present[1:], one) && !signedBy(next[0], next[1:], one)
	})
}

// try presents pair to every agent and etcd, and names those that did not accept it.
func (a Audience) try(ctx context.Context, pair *tls.Certificate, ca authority) string {
	client := &http.Client{Timeout: trustDeadline, Transport: &http.Transport{DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: poolOf(ca.certs),
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return pair, nil }}}}
	ports := a.Self.Ports
	var against []string
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, n := range append(a.others(), a.Self.Node) {
		for who, port := range map[string]int{"agent": ports.Agent, "member": ports.Client, "seed": ports.SeedClient} {
			// What does not run will read its node's ca.crt. Of another node, only the agent shows that file.
			mayRest := who != "agent" || n.Name == a.Self.Node.Name
			wg.Go(func() {
				if why := objection(knock(ctx, client, n.HostPort(port)), mayRest); why != "" {
					mu.Lock()
					defer mu.Unlock()
					against = append(against, fmt.Sprintf("the %s of %s %s", who, n.Name, why))
				}
			})
		}
	}
	wg.Wait()
	slices.Sort(against)
	return join(against)
}

// knock is content with any answer. A handshake would not do: in TLS 1.3 the client's ends before
// the server has judged its certificate.
func knock(ctx context.Context, client *http.Client, hostPort string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+hostPort+"/version", nil)
	if err != nil {
		return err
	}
	resp, err := client.Do(req)
	if err != nil {
		return errors.Unwrap(err) // without the URL
	}
	return resp.Body.Close()
}

func objection(err error, mayRest bool) string {
	var op *net.OpError
	switch {
	case err == nil, mayRest && errors.Is(err, syscall.ECONNREFUSED):
		return ""
	case errors.As(err, &op) && op.Op == "remote error":
		return "refuses it"
	}
	return fmt.Sprintf("has not accepted it (%v)", err)
}
