// Package admission decides which nodes and drivers belong to the cluster. It makes the tokens
// with which further nodes join, signs certificates where the CA's key is on this node, and
// renews this node's own certificates.
package admission

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/big"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/journal"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Config is what an Office needs to know of its node.
type Config struct {
	Identity wire.Identity
	Log      *slog.Logger
	Now      func() time.Time
	Journal  *journal.Journal
	State    interface {
		View() (wire.Epoch, *wire.Spec, []wire.Tombstone)
	}
	// NoQuorum says why nobody could add a node now, "" where etcd takes writes.
	NoQuorum func(context.Context) string
	// Leader is the status of a leader that a majority follows, with its member list; nil: none is seen.
	Leader func(context.Context) *wire.EtcdStatus
	// Renew asks the other nodes to sign certificates of this one anew.
	Renew func(context.Context, map[string]wire.Renewal) (map[string]string, error)
	// GiveKey sends the CA's key to the agent of the first node that takes it, and names that node.
	GiveKey func(context.Context, []wire.NodeRef, wire.CAKeyRequest) (string, error)
	// Caller is the name of the node whose certificate a call came with.
	Caller func(context.Context) string
}

// Office is where one node signs and renews.
type Office struct {
	Config
	mu         sync.Mutex // of changes to tokens.json
	notRenewed atomic.Pointer[string]
}

const (
	// tokenTold is how long a token stays on record after its end, so that a node that comes
	// late is told why it is refused.
	tokenTold = 24 * time.Hour
	// maxTokens bounds the record.
	maxTokens = 100
	// maxTokenTTL is short because anybody who has a token can make a control-plane node with it.
	maxTokenTTL = 7 * 24 * time.Hour
)

// tokensFile is STATE/tokens.json. It has no secrets.
type tokensFile struct {
	V      int           `json:"v"`
	Tokens []tokenRecord `json:"tokens"`
}

type tokenRecord struct {
	wire.Token
	// Hash is that of the whole token. Request is that of the token and the ID of the request
	// that used it: only that request may come again.
	Hash    string `json:"hash"`
	Request string `json:"request,omitempty"`
}

func hashOf(parts ...string) string {
	s := sha256.Sum256([]byte(strings.Join(parts, " ")))
	return hex.EncodeToString(s[:])
}

func same(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// tokens reads the record and leaves out what ended long ago. The file is replaced as a whole,
// so only a change needs mu.
func (o *Office) tokens() ([]tokenRecord, error) {
	var f tokensFile
	err := durable.ReadJSON(o.Identity.State(wire.FileTokens), wire.V, &f)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	now := o.Now()
	return slices.DeleteFunc(f.Tokens, func(t tokenRecord) bool { return now.After(t.Expires.Add(tokenTold)) }), err
}

func (o *Office) writeTokens(ts []tokenRecord) error {
	return durable.WriteJSON(o.Identity.State(wire.FileTokens), tokensFile{V: wire.V, Tokens: ts})
}

// Open says whether callers without a certificate may speak HTTP: only while a token is on record.
func (o *Office) Open() bool {
	ts, err := o.tokens()
	return err == nil && len(ts) > 0
}

// newToken draws both halves evenly from 36 characters: 82 bits of secret.
func newToken() (string, error) {
	const chars = "abcdefghijklmnopqrstuvwxyz0123456789"
	b := make([]byte, 0, 23)
	for len(b) < cap(b) {
		if len(b) == 6 {
			b = append(b, '.')
			continue
		}
		n, err := rand.Int(rand.Reader, big.NewInt(int64(len(chars))))
		if err != nil {
			return "", err
		}
		b = append(b, chars[n.Int64()])
	}
	return string(b), nil
}

// CreateToken makes a token on a node that can sign. It changes no node, so it needs no grant.
func (o *Office) CreateToken(_ context.Context, in wire.TokenRequest) (wire.TokenReply, error) {
	out := wire.TokenReply{Reply: wire.Done()}
	ttl := time.Duration(in.TTLMillis) * time.Millisecond
	if in.TTLMillis < 1 || in.TTLMillis > maxTokenTTL.Milliseconds() {
		return out, wire.BadRequest{Err: fmt.Errorf("a token lives between 1ms and %s, not %d ms", maxTokenTTL,
			in.TTLMillis)}
	}
	if err := o.canSign(); err != nil {
		return out, err
	}
	pins, err := pki.CAPins(o.Identity.PKIDir)
	if err != nil {
		return out, err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	ts, err := o.tokens()
	if err != nil {
		return out, err
	}
	if len(ts) >= maxTokens {
		return out, o.Identity.Refusal("TooManyTokens", fmt.Sprintf("%d tokens on record", len(ts)),
			"some deleted before (`bootstrap token delete`)", "")
	}
	if out.Token, err = newToken(); err != nil {
		return out, err
	}
	now := o.Now().UTC()
	out.Entry = wire.Token{ID: out.Token[:6], Created: now, Expires: now.Add(ttl), WithCAKey: in.WithCAKey}
	out.CACertHashes = pins
	if err := o.writeTokens(append(ts, tokenRecord{Token: out.Entry, Hash: hashOf(out.Token)})); err != nil {
		return wire.TokenReply{}, err
	}
	return out, o.Journal.Append(wire.JournalEntry{Step: "CreateToken", By: "agent", Outcome: "ok",
		Evidence: fmt.Sprintf("%s, until %s, with the CA's key: %t", out.Entry.ID, wire.Now(out.Entry.Expires),
			in.WithCAKey)})
}

func (o *Office) canSign() error {
	err := pki.CanSign(o.Identity.PKIDir, o.Now())
	if errors.Is(err, pki.ErrNoCAKey) {
		return o.Identity.Refusal("NoCAKey", err.Error(),
			"the agent of a node that has it; "+pki.WithoutKey+"; "+pki.LostKey, "")
	}
	if err != nil {
		return err
	}
	return pki.CAInUse(o.Identity.PKIDir)
}

// Tokens lists the tokens on record, the newest first.
func (o *Office) Tokens(context.Context, url.Values) (wire.TokensReply, error) {
	out := wire.TokensReply{V: wire.V, Node: o.Identity.Node.Name, Tokens: []wire.Token{}}
	ts, err := o.tokens()
	for _, t := range slices.Backward(ts) {
		out.Tokens = append(out.Tokens, t.Token)
	}
	return out, err
}

// DeleteToken makes a token useless.
func (o *Office) DeleteToken(_ context.Context, in wire.TokenDeleteRequest) (wire.Reply, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	ts, err := o.tokens()
	if err != nil {
		return wire.Done(), err
	}
	left := slices.DeleteFunc(slices.Clone(ts), func(t tokenRecord) bool { return t.ID == in.ID })
	if len(left) == len(ts) {
		return wire.Done(), o.Identity.Refusal("TokenUnknown", "no token "+in.ID+" on record",
			"one of those that `bootstrap token list` shows", "")
	}
	if err := o.writeTokens(left); err != nil {
		return wire.Done(), err
	}
	return wire.Done(), o.Journal.Append(wire.JournalEntry{Step: "DeleteToken", By: "agent", Outcome: "ok",
		Evidence: in.ID})
}
