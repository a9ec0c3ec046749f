package wire

import (
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ID is an etcd member or cluster ID. Zero is unknown. JSON has it in lower-case hex, as etcd
// prints it.
type ID uint64

func (i ID) String() string { return strconv.FormatUint(uint64(i), 16) }

// Differs reports whether both IDs are known and differ.
func (i ID) Differs(o ID) bool { return i != 0 && o != 0 && i != o }

// MarshalJSON writes an unknown ID as "".
func (i ID) MarshalJSON() ([]byte, error) {
	if i == 0 {
		return []byte(`""`), nil
	}
	return json.Marshal(i.String())
}

// UnmarshalJSON reads hex. "" is unknown.
func (i *ID) UnmarshalJSON(b []byte) error {
	var s string
	if err := json.Unmarshal(b, &s); err != nil {
		return err
	}
	if s == "" {
		*i = 0
		return nil
	}
	n, err := strconv.ParseUint(s, 16, 64)
	if err != nil {
		return fmt.Errorf("ID %q is not hexadecimal", s)
	}
	*i = ID(n)
	return nil
}

// Slot names one of the two places that a node has for an etcd.
type Slot string

// The places for the node's member and for a seed.
const (
	SlotMember Slot = "member"
	SlotSeed   Slot = "seed"
)

// Runtime says who supervises the node's processes.
type Runtime string

// RuntimeAuto means systemd units if the agent is one itself, and child processes of the agent
// otherwise.
const (
	RuntimeAuto      Runtime = ""
	RuntimeProcess   Runtime = "process"
	RuntimeStaticPod Runtime = "static-pod"
	RuntimeSystemd   Runtime = "systemd"
)

// Ports are TCP ports, the same on every node of a cluster.
type Ports struct {
	Client      int `json:"client"`
	Peer        int `json:"peer"`
	Metrics     int `json:"metrics"`
	Agent       int `json:"agent"`
	SeedClient  int `json:"seedClient"`
	SeedPeer    int `json:"seedPeer"`
	SeedMetrics int `json:"seedMetrics"`
}

// DefaultPorts are the ports that the documentation names.
var DefaultPorts = Ports{Client: 2379, Peer: 2380, Metrics: 2381, Agent: 2382, SeedClient: 12379, SeedPeer: 12380,
	SeedMetrics: 12381}

// NodeRef names a node, and says where it can be reached.
type NodeRef struct {
	// Name is unique in the cluster. The node's member has the same name in etcd.
	Name string `json:"name"`
	// Address is the node's primary IP. Its member listens there, and its agent is called there.
	Address string `json:"address"`
	// MoreAddresses are other IPs of the node.
	MoreAddresses []string `json:"moreAddresses,omitempty"`
	// ProxyAddress is the IP on which the node's proxy listens. Empty means 127.0.0.1.
	ProxyAddress string `json:"proxyAddress,omitempty"`
	// UID is the UID of the Node object that this was copied from, if it is known. It shows that a
	// node of the same name was created again. Name and address identify a node, the UID alone
	// never does.
	UID string `json:"uid,omitempty"`
}

// Proxy is the IP on which the node's proxy listens.
func (n NodeRef) Proxy() string {
	if n.ProxyAddress == "" {
		return "127.0.0.1"
	}
	return n.ProxyAddress
}

// HostPort joins the node's address and a port. It puts IPv6 addresses in brackets.
func (n NodeRef) HostPort(port int) string { return net.JoinHostPort(n.Address, strconv.Itoa(port)) }

// Of returns the ports of the node's seed or member.
func (p Ports) Of(s Slot) (client, peer, metrics int) {
	if s == SlotSeed {
		return p.SeedClient, p.SeedPeer, p.SeedMetrics
	}
	return p.Client, p.Peer, p.Metrics
}

// Identity is STATE/identity.json: who this node is, and where its files are. `bootstrap init` or
// `join` writes it once.
type Identity struct {
	V           int     `json:"v"`
	Node        NodeRef `json:"node"`
	Ports       Ports   `json:"ports"`
	DataDir     string  `json:"dataDir"`
	StateDir    string  `json:"stateDir"`
	PKIDir      string  `json:"pkiDir"`
	Runtime     Runtime `json:"runtime"`
	SeedRuntime Runtime `json:"seedRuntime"`
	// Binary is the bootstrap binary that the agent starts. Empty means the agent's own.
	Binary string `json:"binary,omitempty"`
	// EtcdDir has this node's etcd binaries, as DIR/3.6.16/etcd or DIR/v3.6.16/etcd. Earlier
	// releases left it empty: see Etcds.
	EtcdDir string `json:"etcdDir,omitempty"`
}

// DefaultEtcdDir is where a node has etcd binaries of several versions.
const DefaultEtcdDir = "/usr/lib/etcd-selfhost/etcd"

// Etcds returns EtcdDir, or its default.
func (i Identity) Etcds() string {
	if i.EtcdDir == "" {
		return DefaultEtcdDir
	}
	return i.EtcdDir
}

// SameHost compares two hosts. It compares IPs by value.
func SameHost(a, b string) bool {
	x, y := net.ParseIP(a), net.ParseIP(b)
	if x == nil || y == nil {
		return strings.EqualFold(a, b)
	}
	return x.Equal(y)
}

// Now formats a time as everywhere in etcd-selfhost: RFC 3339 in UTC.
func Now(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// IsAt says whether addr is one of the node's addresses, however it is spelled.
func (n NodeRef) IsAt(addr string) bool {
	ip := net.ParseIP(addr)
	is := func(own string) bool { return own == addr || ip != nil && ip.Equal(net.ParseIP(own)) }
	return is(n.Address) || slices.ContainsFunc(n.MoreAddresses, is)
}
