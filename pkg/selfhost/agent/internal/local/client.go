// Package local is this node's own etcd as its agent sees it: a client of its ports, its stopped
// directory and its database, how far its log got, and which other etcds the node could run.
// It starts nothing, and changes no key.
package local

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/member"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Deadlines towards the etcd of a slot. Each look has its own, and all of them
// fit into the 2 s that a driver gives an agent.
const (
	dialDeadline   = 300 * time.Millisecond // the port is on this machine
	StatusDeadline = time.Second
	listDeadline   = 400 * time.Millisecond // linearizable; then serializable
	plainDeadline  = time.Second            // /metrics
	// readyWait is how long a look waits for TLS. An etcd binds its client port
	// long before it accepts there; the handshake stays pending, so that a later
	// look finds it done in the moment the etcd serves.
	readyWait    = 100 * time.Millisecond
	pendingLimit = 30 * time.Second
	hashDeadline = wire.LongestHash - 2*time.Second // a driver hangs up sooner for a small database
)

// Client talks to the etcd of one slot, and to no other: one connection,
// made anew after the port was found shut, so that a restart is seen at once
// (gRPC's own backoff would hide it). Plain gRPC stubs: clientv3 retries, and
// dials anew for each Status.
type Client struct {
	client  string // host:port
	peerURL string
	metrics string
	// database is the path of its database file, which it holds locked.
	database string
	tls      *tls.Config
	http     *http.Client

	mu   sync.Mutex
	conn *grpc.ClientConn
	peer *peerQuestion // under way, or answered since the last look
}

// Another is a client of the same etcd, with a connection of its own.
func (c *Client) Another() *Client {
	return &Client{client: c.client, peerURL: c.peerURL, metrics: c.metrics, database: c.database,
		tls: c.tls, http: c.http}
}

// NewClient talks to the etcd of a slot with the certificate in conf.
func NewClient(id wire.Identity, slot wire.Slot, conf *tls.Config) *Client {
	client, _, _ := id.Ports.Of(slot)
	tr := &http.Transport{TLSClientConfig: conf.Clone(), IdleConnTimeout: 30 * time.Second, MaxIdleConnsPerHost: 2,
		DisableCompression: true,
		DialContext:        (&net.Dialer{Timeout: dialDeadline}).DialContext}
	return &Client{
		client:   id.Node.HostPort(client),
		peerURL:  member.PeerURL(id.Node, id.Ports, slot),
		metrics:  member.MetricsURL(id.Node, id.Ports, slot),
		database: filepath.Join(id.SlotDir(slot), "member", "snap", "db"),
		tls:      conf,
		http:     &http.Client{Transport: tr},
	}
}

// Clients are those of a node's slots.
type Clients map[wire.Slot]*Client

var errShut = errors.New("client port is shut")

// Dial is the connection to a port that just accepted one. It does not wait
// for TLS: that is in the deadline of the call.
func (c *Client) Dial(ctx context.Context) (*grpc.ClientConn, error) {
	probe, err := (&net.Dialer{Timeout: dialDeadline}).DialContext(ctx, "tcp", c.client)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.drop()
		return nil, errors.Join(errShut, err)
	}
	probe.Close()
	if c.conn == nil {
		c.conn, err = grpc.NewClient("passthrough:///"+c.client,
			grpc.WithTransportCredentials(credentials.NewTLS(c.tls.Clone())), grpc.WithNoProxy(),
			grpc.WithConnectParams(grpc.ConnectParams{MinConnectTimeout: pendingLimit,
				Backoff: backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2,
					MaxDelay: 200 * time.Millisecond}}))
	}
	return c.conn, err
}

func (c *Client) drop() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// Close ends the connections.
func (c *Client) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drop()
	if c.peer != nil {
		c.peer.cancel()
	}
	c.http.CloseIdleConnections()
}

// Status is the maintenance Status call; errShut where nobody listens.
func (c *Client) Status(ctx context.Context) (*pb.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, StatusDeadline)
	defer cancel()
	conn, err := c.Dial(ctx)
	if err != nil {
		return nil, err
	}
	if !ready(ctx, conn) {
		return nil, errShut
	}
	r, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
	if err != nil {
		c.mu.Lock()
		if c.conn == conn {
			c.drop() // the next look begins afresh
		}
		c.mu.Unlock()
	}
	return r, rpctypes.Error(err)
}

// ready says whether conn is connected, waiting readyWait for a handshake.
func ready(ctx context.Context, conn *grpc.ClientConn) bool {
	ctx, cancel := context.WithTimeout(ctx, readyWait)
	defer cancel()
	for {
		s := conn.GetState()
		if s == connectivity.Ready {
			return true
		}
		if s == connectivity.Idle {
			conn.Connect()
		}
		if !conn.WaitForStateChange(ctx, s) {
			return false
		}
	}
}

// List reads the member list that this member serves.
func (c *Client) List(ctx context.Context, linearizable bool) ([]wire.Member, error) {
	conn, err := c.Dial(ctx)
	if err != nil {
		return nil, err
	}
	r, err := pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{Linearizable: linearizable})
	if err != nil {
		return nil, rpctypes.Error(err)
	}
	return members(r.Members), nil
}

func members(in []*pb.Member) []wire.Member {
	out := make([]wire.Member, 0, len(in))
	for _, m := range in {
		out = append(out, wire.Member{ID: wire.ID(m.GetID()), Name: m.GetName(),
			PeerURLs:   slices.Clone(m.GetPeerURLs()),
			ClientURLs: slices.Clone(m.GetClientURLs()), Learner: m.GetIsLearner()})
	}
	slices.SortFunc(out, func(a, b wire.Member) int {
		if a.ID < b.ID {
			return -1
		}
		return 1
	})
	return out
}

// Look is the whole status: from the client port, else from the metrics port;
// nil where neither answers. serving: the client port answered.
func (c *Client) Look(ctx context.Context) (st *wire.EtcdStatus, serving bool) {
	r, err := c.Status(ctx)
	if err != nil {
		st, err := c.fromMetrics(ctx)
		if err != nil {
			return nil, false // silent is a value, not a failure of the look
		}
		return st, false
	}
	h := r.GetHeader()
	st = &wire.EtcdStatus{From: "status", MemberID: wire.ID(h.GetMemberId()), ClusterID: wire.ID(h.GetClusterId()),
		Leader:  wire.ID(r.GetLeader()),
		Learner: r.GetIsLearner(), Term: r.GetRaftTerm(), Index: r.GetRaftIndex(), Applied: r.GetRaftAppliedIndex(),
		Revision: h.GetRevision(),
		Version:  r.GetVersion(), DBSize: r.GetDbSize(), DBInUse: r.GetDbSizeInUse(),
		StorageVersion: r.GetStorageVersion()}
	// A database that cannot be read stops a change of the minor version at the preflight.
	st.DowngradeTarget, _ = c.downgradeOf(ctx, r)
	for _, e := range r.GetErrors() {
		if strings.Contains(e, "alarm") || strings.Contains(e, "NOSPACE") || strings.Contains(e, "CORRUPT") {
			st.Alarms = append(st.Alarms, strings.TrimSpace(e))
		}
	}
	if !st.Learner {
		c.lookList(ctx, st)
	}
	return st, true
}

// lookList reads the list linearizably from a leader. From anybody else, and
// from a leader that cannot confirm, it is what that member has.
func (c *Client) lookList(ctx context.Context, st *wire.EtcdStatus) {
	if st.Leader == st.MemberID {
		lin, cancel := context.WithTimeout(ctx, listDeadline)
		ms, err := c.List(lin, true)
		cancel()
		if err == nil {
			st.Members, st.Linearizable = ms, true
			return
		}
	}
	ctx, cancel := context.WithTimeout(ctx, listDeadline)
	defer cancel()
	if ms, err := c.List(ctx, false); err == nil {
		st.Members = ms
	}
}

// MetricsUp says whether the metrics port takes connections.
func (c *Client) MetricsUp(ctx context.Context) bool {
	conn, err := (&net.Dialer{Timeout: dialDeadline}).DialContext(ctx, "tcp", strings.TrimPrefix(c.metrics, "http://"))
	if err != nil {
		return false
	}
	conn.Close()
	return true
}

// Watch opens a watch on a key that nobody writes.
func (c *Client) Watch(ctx context.Context) (pb.Watch_WatchClient, error) {
	conn, err := c.Dial(ctx)
	if err != nil {
		return nil, err
	}
	w, err := pb.NewWatchClient(conn).Watch(ctx)
	if err != nil {
		return nil, err
	}
	create := &pb.WatchCreateRequest{Key: []byte("\x00etcd-selfhost")}
	req := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}
	if err := w.Send(req); err != nil {
		return nil, err
	}
	_, err = w.Recv()
	return w, err
}

// FindMember finds a member by its ID.
func FindMember(ms []wire.Member, id wire.ID) (wire.Member, bool) {
	for _, m := range ms {
		if m.ID == id {
			return m, true
		}
	}
	return wire.Member{}, false
}
