package wire

import (
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"time"
)

// RPC is what is known of one call to an agent: HTTPS on the agent port, with JSON bodies.
type RPC struct {
	Method string
	Path   string
	// Query shows the parameters of a GET as they are typed; empty: it takes none.
	Query   string
	Callers Callers
	// Deadline is how long a client waits for the answer.
	Deadline time.Duration
	// Does is one sentence for the reference page.
	Does              string
	Request, Response reflect.Type
}

// Endpoint is an RPC with the types of its request and response, which the compiler holds the
// agent's handler and the client's call against. A GET has its query for a request.
type Endpoint[In, Out any] struct{ RPC }

// Callers says who may make an RPC. Callers prove who they are by their certificate.
type Callers string

// The callers. Whatever changes a node needs a driver, and a grant besides.
const (
	Drivers          Callers = "drivers"
	DriversAndAgents Callers = "drivers, agents"
	Anyone           Callers = "anyone" // without a certificate: the agent asks for a token instead
	// Agents and NodeDrivers keep out the operator, whose certificate lies in a Secret. NodeDrivers are
	// all drivers but those with a certificate for a day.
	Agents      Callers = "agents"
	NodeDrivers Callers = "drivers of nodes"
)

// Deadlines of RPCs.
const (
	// ReadDeadline bounds reads and grants: a round counts for the agents that answered within 2 s.
	ReadDeadline = 2 * time.Second
	// ObserveDeadline leaves time for an etcd that does not answer (1 s), and for one directory
	// that a child process has to read.
	ObserveDeadline = 5 * time.Second
	// ActDeadline bounds RPCs that only write files and signal processes.
	ActDeadline = 5 * time.Second
	// MemberDeadline is the check of the fencing tokens, the member list and the call (2 s each),
	// and a margin.
	MemberDeadline = 8 * time.Second
	// SlowDeadline bounds RPCs that wait until a process has ended (10 s, then SIGKILL) or that
	// read a whole database.
	SlowDeadline = 20 * time.Second
	// EvidenceDeadline leaves an agent its 5 s for reading directories, and a margin.
	EvidenceDeadline = 8 * time.Second
	// SupportDeadline leaves an agent its 10 s for reading files, and a margin.
	SupportDeadline = 15 * time.Second
	// PruneDeadline bounds a prune, which reads a directory once more before it removes it.
	PruneDeadline = 55 * time.Second
)

var rpcs []RPC

// RPCs lists every RPC of the agent, in the order of their declarations.
func RPCs() []RPC { return slices.Clone(rpcs) }

func get[Out any](path, query string, callers Callers, deadline time.Duration, does string) Endpoint[url.Values, Out] {
	return declare[url.Values, Out](RPC{Method: http.MethodGet, Path: path, Query: query, Callers: callers,
		Deadline: deadline, Does: does})
}

func post[In, Out any](path string, callers Callers, deadline time.Duration, does string) Endpoint[In, Out] {
	return declare[In, Out](RPC{Method: http.MethodPost, Path: path, Callers: callers, Deadline: deadline, Does: does})
}

func declare[In, Out any](r RPC) Endpoint[In, Out] {
	r.Request, r.Response = reflect.TypeFor[In](), reflect.TypeFor[Out]()
	rpcs = append(rpcs, r)
	return Endpoint[In, Out]{r}
}
