package wire

import (
	"github.com/etcd-selfhost/etcd-selfhost/pkg/refusals"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// Refusal is a named no (HTTP status 409): nothing was changed.
type Refusal struct {
	Name  string `json:"name"`
	Node  string `json:"node,omitempty"`
	Want  string `json:"want,omitempty"`
	Found string `json:"found,omitempty"`
	Cites string `json:"cites,omitempty"`
}

// Error names the cause, what was found, and what to do (pkg/refusals).
func (r *Refusal) Error() string { return text.Plain(refusals.Text(r.Name, r.Node, r.Found, r.Want)) }

// Reply is the response of RPCs that return nothing else.
type Reply struct {
	V       int      `json:"v"`
	OK      bool     `json:"ok"`
	Refusal *Refusal `json:"refusal,omitempty"`
}

// Done is the response to a request that was carried out.
func Done() Reply { return Reply{V: V, OK: true} }

// BadRequest is the error of a request that cannot be understood (HTTP 400).
type BadRequest struct{ Err error }

func (e BadRequest) Error() string { return e.Err.Error() }

func (e BadRequest) Unwrap() error { return e.Err }

// Busy is the error of a request that may succeed a moment later (HTTP 503).
type Busy struct{ Err error }

func (e Busy) Error() string { return e.Err.Error() }

func (e Busy) Unwrap() error { return e.Err }

// Refusal returns a refusal by this node.
func (id Identity) Refusal(name, found, want, cites string) *Refusal {
	return &Refusal{Name: name, Node: id.Node.Name, Found: found, Want: want, Cites: cites}
}
