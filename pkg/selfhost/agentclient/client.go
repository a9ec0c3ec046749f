// Package agentclient calls agents: HTTPS with mutual TLS, JSON bodies, one deadline for each call,
// and connections that are used again. Package wire declares the RPCs. Drivers use this package,
// and agents use it to call each other. It imports nothing of the agent.
package agentclient

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// The deadlines that package wire declares. A shorter one in the caller's context counts.
const (
	ReadDeadline     = wire.ReadDeadline
	ObserveDeadline  = wire.ObserveDeadline
	ActDeadline      = wire.ActDeadline
	MemberDeadline   = wire.MemberDeadline
	SlowDeadline     = wire.SlowDeadline
	EvidenceDeadline = wire.EvidenceDeadline
	SupportDeadline  = wire.SupportDeadline
	PruneDeadline    = wire.PruneDeadline
)

// Client calls the agents of one cluster. It is safe for concurrent use.
type Client struct {
	http *http.Client
	port int
}

// NewClient makes a client for agents on port. tlsConfig has the client's certificate and the CA of
// the agents. It speaks HTTP/1.1, so that a connection that hangs blocks one call only.
func NewClient(tlsConfig *tls.Config, port int) *Client {
	dialer := &dialer{late: map[string]bool{}}
	return &Client{port: port, http: &http.Client{
		Transport: &http.Transport{
			DialContext:         dialer.dial,
			TLSClientConfig:     tlsConfig,
			TLSHandshakeTimeout: ReadDeadline,
			MaxIdleConnsPerHost: 8,
			IdleConnTimeout:     30 * time.Second,
			DisableCompression:  true,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// StatusError is an answer that is neither a response nor a refusal: 400 the agent cannot read the
// request, 403 the certificate does not allow the call, 404 the agent does not know the RPC, 500
// something failed. After a 500 it is unknown whether a change was made: observe the node again
// (I8).
type StatusError struct {
	Addr    string
	Path    string
	Code    int
	Message string
}

func (e *StatusError) Error() string {
	return fmt.Sprintf("agent %s %s: HTTP %d: %s", e.Addr, e.Path, e.Code, text.Plain(e.Message))
}

// AsRefusal returns the refusal in err, or nil.
func AsRefusal(err error) *wire.Refusal {
	var r *wire.Refusal
	if errors.As(err, &r) {
		return r
	}
	return nil
}

// head is part of every answer.
type head struct {
	V       int           `json:"v"`
	Refusal *wire.Refusal `json:"refusal"`
	Error   string        `json:"error"`
}

// Call makes an RPC. addr is the agent's IP, or host:port. The error is a *wire.Refusal if the
// agent refused; the response is then set, too. It is a *StatusError for any other answer. After
// another error there was no answer, and nothing is known.
func Call[In, Out any](ctx context.Context, c *Client, addr string, rpc wire.Endpoint[In, Out],
	in In) (out Out, err error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.Deadline)
	defer cancel()
	path, body := rpc.Path, []byte(nil)
	if query, is := any(in).(url.Values); !is {
		reflect.ValueOf(&in).Elem().FieldByName("V").SetInt(wire.V)
		if body, err = json.Marshal(in); err != nil {
			return out, fmt.Errorf("encode %s: %w", path, err)
		}
	} else if len(query) > 0 {
		path += "?" + query.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, rpc.Method, "https://"+c.hostPort(addr)+path, bytes.NewReader(body))
	if err != nil {
		return out, err
	}
	if rpc.Method == http.MethodPost {
		req.Header.Set("Content-Type", "application/json")
	}
	code, answer, err := c.do(req)
	if err != nil {
		return out, fmt.Errorf("agent %s: %w", addr, err)
	}
	err = decode(addr, path, code, answer, &out)
	return out, err
}

func (c *Client) do(req *http.Request) (code int, answer []byte, err error) {
	resp, err := c.http.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	if answer, err = limits.AnswerSize.ReadAll(resp.Body); err == nil {
		err = limits.AnswerItems.CheckJSON(answer)
	}
	if errors.As(err, new(limits.Exceeded)) {
		err = fmt.Errorf("the answer to %s is too large: %w", req.URL.Path, err)
	}
	return resp.StatusCode, answer, err
}

// pointer is for methods that return nil with an error.
func pointer[Out any](out Out, err error) (*Out, error) {
	if err != nil {
		return nil, err
	}
	return &out, nil
}

// only is for methods that return nothing but an error.
func only[Out any](_ Out, err error) error { return err }

func decode(addr, path string, code int, body []byte, out any) error {
	var h head
	if err := json.Unmarshal(body, &h); err != nil {
		return &StatusError{Addr: addr, Path: path, Code: code, Message: "answer is not JSON: " + firstLine(body)}
	}
	switch {
	case h.V > wire.V:
		return &wire.Refusal{Name: "NewerVersion", Node: addr,
			Want:  "answers up to version " + strconv.Itoa(wire.V),
			Found: "version " + strconv.Itoa(h.V) + " in the answer of " + path}
	case code == http.StatusConflict && h.Refusal != nil:
		// A refusal may come with more (GrantReply.Fence).
		if err := json.Unmarshal(body, out); err != nil {
			return fmt.Errorf("agent %s %s: %w", addr, path, err)
		}
		return h.Refusal
	case code != http.StatusOK:
		return &StatusError{Addr: addr, Path: path, Code: code, Message: h.Error}
	}
	if err := json.Unmarshal(body, out); err != nil {
		return fmt.Errorf("agent %s %s: %w", addr, path, err)
	}
	return nil
}

func firstLine(b []byte) string {
	s, _, _ := strings.Cut(string(b), "\n")
	if len(s) > 200 {
		s = s[:200]
	}
	return s
}

// hostPort adds the agents' port if addr has none.
func (c *Client) hostPort(addr string) string {
	if _, _, err := net.SplitHostPort(addr); err == nil {
		return addr
	}
	return net.JoinHostPort(addr, strconv.Itoa(c.port))
}
