package config

import (
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Group of settings that a verb takes together.
type Group uint8

// The groups.
const (
	// Global: every verb.
	Global Group = 1 << iota
	// State: where the agent's state lies, and with it everything else.
	State
	// Node: what identity.json is made of.
	Node
	// Etcd: settings of etcd that the desired spec carries.
	Etcd
	// Certs: what certificates are made of besides the node.
	Certs
	// Client: whom a client verb asks, and as whom.
	Client
	// Policy: who decides what, which the desired spec carries.
	Policy
	// Host: what an agent is told of its host.
	Host
)

// Values of BootCheck and ApiserverRestart; the latter may also be a path.
const (
	BootSystemd   = "systemd"
	BootNone      = "none"
	ApiserverAuto = "auto"
	ApiserverNone = "none"
)

// Settings is the value of every setting. The zero value is not useful: New.
type Settings struct {
	Config    string
	LogLevel  string
	LogFormat string
	// Timeout is how long a client verb waits for what passes by itself; 0: no limit.
	Timeout time.Duration

	StateDir string

	NodeName string
	// Addresses of the node; the first is the primary one.
	Addresses    []string
	ProxyAddress string
	DataDir      string
	PKIDir       string
	Runtime      string
	SeedRuntime  string
	Ports        wire.Ports

	// ExtraSANs are IPs or names added to the node's server certificates.
	ExtraSANs []string

	EtcdBinary string
	// EtcdDir is the node's table of etcd binaries (wire.Identity.EtcdDir).
	EtcdDir string
	Etcd    wire.Settings

	// QuorumLoss and QuorumLossAfter are the policy for a lost quorum; empty and 0:
	// as stored, or the default.
	QuorumLoss      string
	QuorumLossAfter time.Duration

	// BootCheck says how the agent learns that its host's boot is over.
	BootCheck string
	// ApiserverRestart says how this node's apiserver is restarted after a recovery;
	// ManifestDir is where static pods' manifests lie.
	ApiserverRestart, ManifestDir string
	// Image is what seed and member run as static pods.
	Image string

	Agents   []string
	Identity string

	given map[string]string
}

// New is the defaults.
func New() *Settings {
	return &Settings{
		LogLevel: "info", LogFormat: "text", Timeout: 5 * time.Minute,
		StateDir: "/var/lib/etcd-selfhost", DataDir: "/var/lib/etcd", PKIDir: "/etc/kubernetes/pki/etcd",
		EtcdDir: wire.DefaultEtcdDir,
		Runtime: RuntimeAuto, SeedRuntime: RuntimeAuto,
		Ports: wire.DefaultPorts, given: map[string]string{},
		BootCheck: BootSystemd, ApiserverRestart: ApiserverAuto, ManifestDir: "/etc/kubernetes/manifests",
	}
}

// setting is one name with its flag; its value is what field points to.
type setting struct {
	flag  string
	group Group
	field func(*Settings) any
	usage string
}

// Flag defines a flag for what p points to; its present value is the default.
func Flag(fs *pflag.FlagSet, p any, name, usage string) {
	switch p := p.(type) {
	case *string:
		fs.StringVar(p, name, *p, usage)
	case *[]string:
		fs.StringSliceVar(p, name, *p, usage)
		asList(fs.Lookup(name))
	case *bool:
		fs.BoolVar(p, name, *p, usage)
	case *int:
		fs.IntVar(p, name, *p, usage)
	case *int64:
		fs.Int64Var(p, name, *p, usage)
		if f := fs.Lookup(name); strings.HasSuffix(name, "-bytes") {
			f.Value = size{f.Value}
		}
	case *uint64:
		fs.Uint64Var(p, name, *p, usage)
	case *time.Duration:
		fs.DurationVar(p, name, *p, usage)
	default:
		panic("no flag can hold what --" + name + " is")
	}
}

// settings is every setting there is; the order is that of the help.
var settings = []setting{
	{"config", Global, func(s *Settings) any { return &s.Config },
		"read settings from `FILE` (default: /etc/etcd-selfhost/config.yaml, if it exists)"},
	{"log-level", Global, func(s *Settings) any { return &s.LogLevel },
		"show log lines of this `LEVEL` and above on stderr: debug, info, warn or error"},
	{"log-format", Global, func(s *Settings) any { return &s.LogFormat }, "write log lines as `FORMAT`: text or json"},
	{"timeout", Global, func(s *Settings) any { return &s.Timeout },
		"give up waiting after this time, such as 90s; 0 waits for ever"},

	{"state-dir", State, func(s *Settings) any { return &s.StateDir },
		"`DIR` of this node's state: identity, epoch, spec and journal"},

	{"node-name", Node, func(s *Settings) any { return &s.NodeName },
		"`NAME` of this node, unique in the cluster (default: the host name)"},
	{"address", Node, func(s *Settings) any { return &s.Addresses },
		"`IP` of this node, which the other nodes reach; if you give several, the member listens on the first"},
	{"proxy-address", Node, func(s *Settings) any { return &s.ProxyAddress },
		"`IP` on which this node's proxy listens (default: 127.0.0.1)"},
	{"data-dir", Node, func(s *Settings) any { return &s.DataDir },
		"`DIR` for the data of the member and the seed, and for retired data (the attic)"},
	{"etcd-dir", Node, func(s *Settings) any { return &s.EtcdDir },
		"`DIR` with other etcd versions that a spec may ask for, each at VERSION/etcd or vVERSION/etcd"},
	{"pki-dir", Node | Client, func(s *Settings) any { return &s.PKIDir },
		"`DIR` of etcd's CA and certificates, with the file names that kubeadm uses"},
	{"extra-sans", Certs, func(s *Settings) any { return &s.ExtraSANs },
		"further `IP` or name for the server certificates, such as a proxy address of another node"},
	{"runtime", Node, func(s *Settings) any { return &s.Runtime },
		"`WHO` runs the member and the proxy: systemd, static-pod (kubelet; the proxy stays with the agent or " +
			"systemd), process (the agent) or auto (systemd after 'bootstrap install', else the agent)"},
	{"seed-runtime", Node, func(s *Settings) any { return &s.SeedRuntime },
		"`WHO` runs the seed: systemd, static-pod, process or auto"},
	{"client-port", Node, func(s *Settings) any { return &s.Ports.Client },
		"`PORT` for clients of members and proxy, the same on every node"},
	{"peer-port", Node, func(s *Settings) any { return &s.Ports.Peer }, "`PORT` on which members talk to each other"},
	{"metrics-port", Node, func(s *Settings) any { return &s.Ports.Metrics },
		"`PORT` for metrics and health checks of members"},
	{"agent-port", Node | Client, func(s *Settings) any { return &s.Ports.Agent }, "`PORT` of the agents"},
	{"seed-client-port", Node, func(s *Settings) any { return &s.Ports.SeedClient }, "`PORT` for clients of the seed"},
	{"seed-peer-port", Node, func(s *Settings) any { return &s.Ports.SeedPeer },
		"`PORT` on which the seed talks to other members"},
	{"seed-metrics-port", Node, func(s *Settings) any { return &s.Ports.SeedMetrics },
		"`PORT` for metrics and health checks of the seed"},

	{"etcd-binary", Etcd, func(s *Settings) any { return &s.EtcdBinary },
		"run the etcd at `PATH`, the same path on every node (default: the built-in etcd)"},
	{"quota-bytes", Etcd, func(s *Settings) any { return &s.Etcd.QuotaBytes },
		"stop taking writes when the database has this size in `BYTES`, such as 8Gi (default: etcd's own, 2 GiB)"},
	{"heartbeat-interval", Etcd, func(s *Settings) any { return &s.Etcd.HeartbeatMillis },
		"etcd's heartbeat interval in `MS` (default: etcd's own, 100)"},
	{"election-timeout", Etcd, func(s *Settings) any { return &s.Etcd.ElectionMillis },
		"etcd's election timeout in `MS` (default: etcd's own, 1000)"},
	{"snapshot-count", Etcd, func(s *Settings) any { return &s.Etcd.SnapshotCount },
		"number of `ENTRIES` between two internal snapshots of etcd (default: etcd's own)"},

	{"quorum-loss", Policy, func(s *Settings) any { return &s.QuorumLoss },
		"who recovers after a majority is lost: with `POLICY` Manual a person, with Automatic the agents, if no loss " +
			"of data is known (default: as stored, else Manual)"},
	{"quorum-loss-after", Policy, func(s *Settings) any { return &s.QuorumLossAfter },
		"with --quorum-loss Automatic: wait this long after the loss is proved (default: 60s)"},

	{"boot-check", Host, func(s *Settings) any { return &s.BootCheck },
		"`HOW` the agent learns that all disks are mounted after a boot: systemd (asks systemd), or none (whatever " +
			"starts the agent waits for every mount)"},
	{"apiserver-restart", Host, func(s *Settings) any { return &s.ApiserverRestart },
		"`HOW` this node's apiserver is restarted after a recovery: auto (by its static pod's manifest, if there is " +
			"one), none, or the path of a program, which gets the new epoch's number; auto also ends its " +
			"CrashLoopBackOff after an outage of etcd"},
	{"manifest-dir", Host, func(s *Settings) any { return &s.ManifestDir },
		"`DIR` that has the manifests of kubelet's static pods"},

	{"image", Host, func(s *Settings) any { return &s.Image },
		"`NAME` of the image for static pods, as this node's container runtime knows it (default: " +
			"docker.io/library/etcd-selfhost:VERSION, of this release)"},

	{"agents", Client, func(s *Settings) any { return &s.Agents },
		"ask the agents at `ADDR,…` (IP or IP:PORT) instead of those that this node's state names"},
	{"identity", Client, func(s *Settings) any { return &s.Identity },
		"use the driver certificate in this PKI directory or bundle `FILE` (default: this node's own)"},
}

// annotation marks the flags that Bind defined: Load leaves others alone, so
// that a verb may have a flag of the same name that means another node.
const annotation = "etcd-selfhost/setting"

// Bind defines the flags of groups on fs, with s as their values.
func (s *Settings) Bind(fs *pflag.FlagSet, groups Group) {
	for _, d := range settings {
		if d.group&groups != 0 {
			s.BindNamed(fs, d.flag)
		}
	}
}

// BindNamed is Bind for single settings.
func (s *Settings) BindNamed(fs *pflag.FlagSet, flags ...string) {
	for _, d := range settings {
		// A flag of two groups, or of a parent command, is defined once.
		if slices.Contains(flags, d.flag) && fs.Lookup(d.flag) == nil {
			Flag(fs, d.field(s), d.flag, d.usage)
			fs.Lookup(d.flag).Annotations = map[string][]string{annotation: nil}
		}
	}
}

// Names lists the flag of every setting, in the order of the help.
func Names() []string {
	out := make([]string, len(settings))
	for i, d := range settings {
		out[i] = d.flag
	}
	return out
}

// Given says where a setting's value comes from ("--address",
// "ETCD_SELFHOST_ADDRESS", "FILE:3"), empty for its default. Known after Load.
func (s *Settings) Given(flag string) string { return s.given[flag] }
