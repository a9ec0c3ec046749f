// Package hindrances keeps what hinders the operator, so that `bootstrap status` can show it without the
// Kubernetes API. It is kept in memory for some seconds, and nothing is decided by it.
package hindrances

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// most reasons are kept. The operator has fewer.
const most = 8

// Board has the last hindrance of each reason.
type Board struct {
	// CAs must have signed an expired certificate, or it does not count.
	CAs *x509.CertPool

	mu    sync.Mutex
	notes []note
}

type note struct {
	wire.Hindrance
	at time.Time
}

// Post takes what the operator says.
func (b *Board) Post(_ context.Context, in wire.HindranceRequest) (wire.Reply, error) {
	b.add(in.Hindrance)
	return wire.Reply{V: wire.V, OK: true}, nil
}

// Closed looks at a connection that has ended. An operator whose certificate has expired gets no further than the
// handshake, whose error a second call returns again (Go 1.26, crypto/tls/conn.go, handshakeErr).
func (b *Board) Closed(c *tls.Conn) {
	var bad *tls.CertificateVerificationError
	if !errors.As(c.Handshake(), &bad) || len(bad.UnverifiedCertificates) == 0 {
		return
	}
	leaf, between := bad.UnverifiedCertificates[0], x509.NewCertPool()
	if leaf.Subject.CommonName != wire.OperatorName || time.Now().Before(leaf.NotAfter) {
		return
	}
	for _, c := range bad.UnverifiedCertificates[1:] {
		between.AddCert(c)
	}
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: b.CAs, Intermediates: between, CurrentTime: leaf.NotAfter,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}); err == nil {
		b.add(wire.Hindrance{Reason: "NoCertificate",
			Text: "the operator's certificate expired at " + leaf.NotAfter.UTC().Format(time.RFC3339)})
	}
}

func (b *Board) add(h wire.Hindrance) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.notes = slices.DeleteFunc(b.notes, func(n note) bool { return n.Reason == h.Reason })
	b.notes = append(b.notes[max(0, len(b.notes)-most+1):], note{h, time.Now()})
}

// Present are those that were lately said.
func (b *Board) Present() (out []wire.Hindrance) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, n := range b.notes {
		if time.Since(n.at) < wire.HindranceLife {
			out = append(out, n.Hindrance)
		}
	}
	slices.SortFunc(out, func(a, b wire.Hindrance) int { return strings.Compare(a.Reason, b.Reason) })
	return out
}
