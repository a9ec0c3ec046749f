// Package door shares out the connections of the agent's port. Each begins among the strangers,
// where a new one always finds room. It takes a caller's place only after its certificate was
// checked. So connections that say nothing keep nobody out.
package door

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
)

type listener struct {
	net.Listener
	mu                 sync.Mutex
	strangers, callers room
}

// New wraps a listener below TLS. Its http.Server needs ConnContext and ConnState.
func New(l net.Listener, log *slog.Logger) net.Listener {
	return &listener{Listener: l,
		strangers: room{all: limits.Strangers, each: limits.StrangersPerAddress, log: log},
		callers:   room{all: limits.Callers, each: limits.CallersPerAddress, log: log, keepsBusy: true}}
}

func (l *listener) Accept() (net.Conn, error) {
	plain, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: plain, door: l, asStranger: limits.StrangerBytes.Reader(plain)}
	c.source, _, _ = net.SplitHostPort(plain.RemoteAddr().String())
	l.mu.Lock()
	defer l.mu.Unlock()
	return c, l.strangers.enter(c)
}

type conn struct {
	net.Conn
	door       *listener
	source     string
	asStranger io.Reader
	admitted   atomic.Bool
	// busy: it has sent something since it was opened, or since its last call was answered.
	busy atomic.Bool
}

func (c *conn) Read(p []byte) (int, error) {
	from := c.asStranger
	if c.admitted.Load() {
		from = c.Conn
	}
	n, err := from.Read(p)
	if n > 0 {
		c.busy.Store(true)
	}
	return n, err
}

func (c *conn) Close() error {
	c.door.mu.Lock()
	c.door.strangers.leave(c)
	c.door.callers.leave(c)
	c.door.mu.Unlock()
	return c.Conn.Close()
}

// below returns the door's connection under a server's, or nil.
func below(c net.Conn) *conn {
	if secured, is := c.(*tls.Conn); is {
		c = secured.NetConn()
	}
	ours, _ := c.(*conn)
	return ours
}

type connKey struct{}

// ConnContext lets Admit find a request's connection.
func ConnContext(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, below(c))
}

// ConnState notes which connections are idle.
func ConnState(c net.Conn, state http.ConnState) {
	if ours := below(c); ours != nil {
		ours.busy.Store(state == http.StateActive)
	}
}

// Admit gives a request's connection a caller's place, unless all are busy.
func Admit(ctx context.Context) error {
	c, _ := ctx.Value(connKey{}).(*conn)
	if c == nil || c.admitted.Load() {
		return nil
	}
	c.door.mu.Lock()
	defer c.door.mu.Unlock()
	if err := c.door.callers.enter(c); err != nil {
		return fmt.Errorf("this agent has too many calls: %w; try again", err)
	}
	c.door.strangers.leave(c)
	c.admitted.Store(true)
	return nil
}

// Admitted says whether a request's connection has a caller's place.
func Admitted(ctx context.Context) bool {
	c, _ := ctx.Value(connKey{}).(*conn)
	return c != nil && c.admitted.Load()
}
