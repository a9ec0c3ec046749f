package agent

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/door"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/metric"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/support"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/port"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/version"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

const shutdownGrace = 2 * time.Second

func (a *Agent) listen(ctx context.Context) (net.Listener, error) {
	conf, err := pki.ServerConfig(a.id.PKIDir)
	if err != nil {
		return nil, err
	}
	conf.NextProtos = []string{"http/1.1"}
	a.operator.CAs = conf.ClientCAs
	joining := conf.Clone()
	joining.ClientAuth = tls.VerifyClientCertIfGiven
	conf.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		if a.admission.Open() {
			return joining, nil
		}
		return nil, nil // conf itself refuses callers without a certificate
	}
	l, err := port.Listen(ctx, a.id.Node.HostPort(a.id.Ports.Agent))
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		return nil, a.addressAway()
	}
	if err != nil {
		return nil, fmt.Errorf("listen for agents and drivers: %w", err)
	}
	return tls.NewListener(door.New(l, a.log), conf), nil
}

// addressAway is the refusal if no interface has this node's address. The address may still appear,
// from a late link or a DHCP lease. Whoever starts the agent therefore tries again, and the agent
// never changes the address by itself.
func (a *Agent) addressAway() error {
	present, err := pki.HostAddresses()
	if err != nil {
		present = []string{"unknown: " + err.Error()}
	}
	return a.id.Refusal("AddressNotOurs", fmt.Sprintf("recorded IP %s, present %s", a.id.Node.Address,
		cmp.Or(strings.Join(present, ", "), "none")),
		"the recorded one on an interface: it may still come. If the node has moved for good: `bootstrap readdress`",
		"field case L10")
}

// serve answers until ctx ends. Then it lets the present calls finish for a moment.
func (a *Agent) serve(ctx context.Context, l net.Listener, ready func()) error {
	s := newServer(authorized(a.routes()), a.log)
	s.ConnState = func(c net.Conn, state http.ConnState) {
		if door.ConnState(c, state); state == http.StateClosed {
			a.operator.Closed(c.(*tls.Conn))
		}
	}
	failed := make(chan error, 1)
	go func() { failed <- s.Serve(l) }()
	tending, stop := context.WithCancel(ctx)
	a.pulse.beat()
	a.startLoops(tending)
	defer stop()
	a.log.Info("agent serves", "address", l.Addr().String(), "version", version.Version)
	a.notifyReady()
	if ready != nil {
		ready()
	}
	select {
	case err := <-failed:
		return fmt.Errorf("serve agents and drivers: %w", err)
	case <-ctx.Done():
	}
	bye, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownGrace)
	defer cancel()
	if err := s.Shutdown(bye); err != nil {
		a.log.Warn("calls were cut off at the end", "error", err)
		return s.Close()
	}
	return nil
}

func newServer(h http.Handler, log *slog.Logger) *http.Server {
	return &http.Server{Handler: h, MaxHeaderBytes: int(limits.RequestHeader.Most),
		ReadHeaderTimeout: limits.HandshakeTime.Time(), ReadTimeout: limits.RequestTime.Time(),
		WriteTimeout: limits.AnswerTime.Time(), IdleTimeout: limits.IdleTime.Time(),
		ConnContext: door.ConnContext, ConnState: door.ConnState,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug)}
}

// routes has a handler for every RPC that package wire declares.
func (a *Agent) routes() *http.ServeMux {
	mux := http.NewServeMux()
	raw(mux, wire.RPCObserve, a.getObserve)
	handle(mux, wire.RPCFence, a.grants.Get)
	handle(mux, wire.RPCJournal, a.journal.GetEntries)
	handle(mux, wire.RPCEvidence, a.evidence.Get)
	handle(mux, wire.RPCReach, a.nodes.Reach)
	handle(mux, wire.RPCConfirm, a.local.Confirm)
	handle(mux, wire.RPCDial, a.nodes.Dial)
	handle(mux, wire.RPCHindrance, a.operator.Post)
	handle(mux, wire.RPCStandIn, a.slots.StandIn)
	handle(mux, wire.RPCSupport, support.Options{Node: a.id, Executable: a.exe, Now: a.now}.Get)
	raw(mux, wire.RPCMetrics, metric.Handler(a.watch.Metrics, a.shipper.Metrics, func(add metric.Add) {
		add("etcd_selfhost_agent_epoch", float64(a.store.Epoch().Number))
	}, a.admission.Metrics).ServeHTTP)

	handle(mux, wire.RPCGrantTake, a.grants.Take)
	handle(mux, wire.RPCGrantDrop, a.grants.Drop)
	handle(mux, wire.RPCSpec, a.grants.SetSpec)
	handle(mux, wire.RPCTombstone, a.grants.Tombstone)

	handle(mux, wire.RPCTargets, a.setTargets)
	handle(mux, wire.RPCHold, a.hold)
	handle(mux, wire.RPCCloseDrain, a.closeDrain)

	handle(mux, wire.RPCSlotStart, a.slots.Start)
	handle(mux, wire.RPCSlotRestart, a.slots.Restart)
	handle(mux, wire.RPCSlotStop, a.slots.Stop)
	handle(mux, wire.RPCSlotRetire, a.slots.Retire)
	handle(mux, wire.RPCSlotRoll, a.slots.Roll)
	handle(mux, wire.RPCSlotRollBack, a.slots.RollBack)
	handle(mux, wire.RPCPreflight, a.local.Preflight)
	handle(mux, wire.RPCHash, a.local.Hash)

	handle(mux, wire.RPCAddLearner, a.members.AddLearner)
	handle(mux, wire.RPCPromote, a.members.Promote)
	handle(mux, wire.RPCRemove, a.members.Remove)
	handle(mux, wire.RPCUpdate, a.members.Update)
	handle(mux, wire.RPCMoveLeader, a.members.MoveLeader)
	handle(mux, wire.RPCDowngrade, a.members.Downgrade)

	handle(mux, wire.RPCPromise, a.epochs.Promise)
	handle(mux, wire.RPCBuild, a.epochs.Build)
	handle(mux, wire.RPCAdopt, a.epochs.Adopt)
	handle(mux, wire.RPCLog, a.epochs.ReadLog)
	handle(mux, wire.RPCReports, a.reports.List)
	handle(mux, wire.RPCReportSave, a.reports.Save)

	handle(mux, wire.RPCAttic, a.attic.List)
	handle(mux, wire.RPCAtticPrune, a.attic.Prune)
	handle(mux, wire.RPCJournalFiles, a.journal.GetFiles)
	handle(mux, wire.RPCJournalPrune, a.journalPrune)

	handle(mux, wire.RPCBackup, a.shipper.Get)
	handle(mux, wire.RPCBackupFull, a.shipper.Full)
	handle(mux, wire.RPCBackupWhose, a.epochs.BackupWhose)

	handle(mux, wire.RPCCertDriver, a.admission.SignDriver)
	handle(mux, wire.RPCCertRenew, a.admission.SignRenewal)
	handle(mux, wire.RPCCAKey, a.admission.TakeKey)
	handle(mux, wire.RPCCAHandOver, a.admission.HandOverKey)
	handle(mux, wire.RPCCATrust, a.admission.Trust)
	handle(mux, wire.RPCTokens, a.admission.Tokens)
	handle(mux, wire.RPCTokenCreate, a.admission.CreateToken)
	handle(mux, wire.RPCTokenDelete, a.admission.DeleteToken)
	handle(mux, wire.RPCJoinCA, a.admission.CA)
	handle(mux, wire.RPCJoin, a.admission.Join)
	return mux
}

// handle registers f for an RPC. The compiler checks f against the RPC's declaration. f can be a
// method of any type.
func handle[In, Out any](mux *http.ServeMux, rpc wire.Endpoint[In, Out], f func(context.Context, In) (Out, error)) {
	mux.HandleFunc(rpc.Path, func(w http.ResponseWriter, r *http.Request) {
		var in In
		if err := read(r, &in); err != nil {
			respond(w, nil, err)
			return
		}
		out, err := f(r.Context(), in)
		respond(w, out, err)
	})
}

// raw registers a handler that writes its answer itself.
func raw[In, Out any](mux *http.ServeMux, rpc wire.Endpoint[In, Out], f http.HandlerFunc) {
	mux.HandleFunc(rpc.Path, f)
}

// authorized lets a caller pass if the access table names its role and this method for the path. A
// certificate that is only good for etcd is refused.
func authorized(next http.Handler) http.Handler {
	methods := map[string]string{}
	for _, r := range pki.Rules() {
		methods[r.Path] = r.Method
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS == nil {
			fail(w, http.StatusForbidden, errors.New("this server needs TLS"))
			return
		}
		role, name, err := pki.Caller(*r.TLS)
		if err != nil {
			w.Header().Set("Connection", "close") // a stranger keeps no connection
		} else if err := door.Admit(r.Context()); err != nil {
			w.Header().Set("Connection", "close")
			fail(w, http.StatusServiceUnavailable, err)
			return
		}
		if pki.Allowed(r.URL.Path, pki.RoleAnyone) {
			role, err = pki.RoleAnyone, nil
		}
		switch {
		case err != nil:
			fail(w, http.StatusForbidden, err)
		case methods[r.URL.Path] == "":
			fail(w, http.StatusNotFound, fmt.Errorf("this agent does not know %s", r.URL.Path))
		case !pki.Allowed(r.URL.Path, role):
			fail(w, http.StatusForbidden, fmt.Errorf("%s %s may not call %s", role, name, r.URL.Path))
		case pki.NeedsNode(r.URL.Path, *r.TLS):
			fail(w, http.StatusForbidden, fmt.Errorf("a certificate for a day may not call %s; use a node's own",
				r.URL.Path))
		case methods[r.URL.Path] != r.Method:
			fail(w, http.StatusMethodNotAllowed, fmt.Errorf("%s takes %s", r.URL.Path, methods[r.URL.Path]))
		default:
			next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, name)))
		}
	})
}

type callerKey struct{}

// callerOf returns the node name in the caller's certificate.
func callerOf(ctx context.Context) string {
	name, _ := ctx.Value(callerKey{}).(string)
	return name
}

// largeRequests has an element for each large request that this process is reading.
var largeRequests = make(chan struct{}, limits.LargeRequests.Most)

// read reads the query of a GET, or the body of a POST.
func read(r *http.Request, in any) error {
	if query, is := in.(*url.Values); is {
		*query = r.URL.Query()
		return nil
	}
	// A stranger can send little, and must not make a driver wait. RequestTime ends each turn.
	if door.Admitted(r.Context()) && (r.ContentLength < 0 || r.ContentLength > limits.SmallRequest.Most) {
		largeRequests <- struct{}{}
		defer func() { <-largeRequests }()
	}
	b, err := limits.RequestSize.ReadAll(r.Body)
	if err != nil {
		return wire.BadRequest{Err: err}
	}
	return decode(b, in)
}

func decode(b []byte, in any) error {
	if err := limits.RequestItems.CheckJSON(b); err != nil {
		return wire.BadRequest{Err: err}
	}
	var head struct {
		V int `json:"v"`
	}
	if err := json.Unmarshal(b, &head); err != nil {
		return wire.BadRequest{Err: fmt.Errorf("the body is not JSON: %w", err)}
	}
	if head.V > wire.V {
		return &wire.Refusal{Name: "NewerVersion", Found: "a body of version " + strconv.Itoa(head.V),
			Want: "version " + strconv.Itoa(wire.V) + " or older; upgrade this agent first"}
	}
	if head.V < 1 {
		return wire.BadRequest{Err: errors.New(`the body has no version ("v")`)}
	}
	if err := json.Unmarshal(b, in); err != nil {
		return wire.BadRequest{Err: err}
	}
	return nil
}

// respond writes what a handler returned. A refusal replaces the response, but a refused driver
// still learns who has the grant.
func respond(w http.ResponseWriter, out any, err error) {
	var r *wire.Refusal
	var bad wire.BadRequest
	var busy wire.Busy
	switch {
	case err == nil:
		write(w, http.StatusOK, out)
	case errors.As(err, &r):
		if g, ok := out.(wire.GrantReply); ok {
			g.V, g.Refusal = wire.V, r
			write(w, http.StatusConflict, g)
			return
		}
		write(w, http.StatusConflict, wire.Reply{V: wire.V, Refusal: r})
	case errors.As(err, &bad) && errors.As(bad.Err, new(limits.Exceeded)):
		fail(w, http.StatusRequestEntityTooLarge, fmt.Errorf("the request is too large: %w", err))
	case errors.As(err, &busy):
		fail(w, http.StatusServiceUnavailable, err)
	case errors.As(err, &bad):
		fail(w, http.StatusBadRequest, err)
	default:
		fail(w, http.StatusInternalServerError, err)
	}
}

func fail(w http.ResponseWriter, code int, err error) {
	write(w, code, struct {
		V     int    `json:"v"`
		Error string `json:"error"`
	}{wire.V, err.Error()})
}

func write(w http.ResponseWriter, code int, out any) {
	b, err := json.Marshal(out)
	if err != nil {
		code, b = http.StatusInternalServerError, []byte(`{"v":1,"error":"answer cannot be encoded"}`)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_, _ = w.Write(append(b, '\n')) // the caller may be gone
}
