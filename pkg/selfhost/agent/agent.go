// Package agent is the process on each control-plane node that manages the node's etcd. It observes
// the node, makes changes for the driver that has a grant, and runs the node's proxy, seed and member,
// which outlive it. It never talks to Kubernetes and never decides what a cluster should be. Each
// part of it is a package under internal/; this package binds them.
package agent

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/admission"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/apiserver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/attic"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/epochs"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/evidence"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/grants"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/hindrances"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/local"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/loop"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/membership"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/node"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/peers"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/process"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/reports"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/shipping"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/slots"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/state"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/watch"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/journal"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/durable"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/proxy"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/systemd"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/version"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Config of an agent. Only StateDir is required.
type Config struct {
	// StateDir holds identity.json and everything the agent stores.
	StateDir string
	Logger   *slog.Logger
	// Now is the clock of grants, backoff and journal; it must be monotonic.
	Now func() time.Time
	// GrantTTL is used where a driver names none (DefaultGrantTTL).
	GrantTTL time.Duration
	// TidyEvery and TidyAfter: how often to look whether the attic may be pruned,
	// and how long quorum must have been held (DefaultTidyEvery, DefaultTidyAfter).
	TidyEvery, TidyAfter time.Duration
	// Runtime and SeedRuntime, where set, take the place of what the identity says.
	Runtime, SeedRuntime wire.Runtime
	// Image is what static pods run; empty: this release's own (staticpod.OwnImage).
	Image string
	// Ready, when set, is called once the agent serves.
	Ready func()
	// Automatic is about recoveries without a person.
	Automatic AutomaticConfig

	failAt func(point string) error // tests
}

// Agent binds the parts of a running agent. Each part is a package of its own under internal/.
type Agent struct {
	id      wire.Identity
	log     *slog.Logger
	now     func() time.Time
	exe     string // the bootstrap binary children run
	store   *state.Store
	journal *journal.Journal
	rt      process.Runtime
	units   bool // systemd listens for the proxy
	proxy   proxyControl
	peers   *agentclient.Client

	local    local.Clients
	logSyncs local.LogSyncs
	records  *local.Records
	etcds    *local.Table

	admission *admission.Office
	apiserver *apiserver.Keeper
	attic     *attic.Attic
	epochs    *epochs.Epochs
	evidence  *evidence.Gatherer
	grants    *grants.Grants
	members   *membership.Membership
	nodes     *peers.Peers
	operator  hindrances.Board
	reports   *reports.Keeper
	shipper   *shipping.Shipper
	slots     *slots.Slots
	watch     *watch.Keeper
	runWatch  func(context.Context)

	loops []*loop.Loop
	pulse pulse // of the first loop
	work  sync.WaitGroup
}

// proxyControl is the node's proxy as the agent uses it (proxy.Client).
type proxyControl interface {
	Status(ctx context.Context) (*wire.ProxyStatus, error)
	Hold(ctx context.Context, r wire.HoldRequest) error
	CloseDrain(ctx context.Context, member wire.ID) error
}

// Run is one life of an agent: it returns nil when ctx ends, and leaves every
// child alive. An error at the start says what was found; a second agent on one
// state directory names the first one's pid.
func Run(ctx context.Context, cfg Config) error {
	setDefaults(&cfg)
	id, err := state.ReadIdentity(cfg.StateDir)
	if err != nil {
		return err
	}
	id.StateDir = cfg.StateDir
	bus := &systemd.Bus{}
	kinds, err := process.Choose(ctx, id, cfg.Runtime, cfg.SeedRuntime, bus)
	if err != nil {
		return err
	}
	unlock, err := node.Lock(id)
	if err != nil {
		return err
	}
	defer unlock()
	a, err := open(id, cfg)
	if err != nil {
		return err
	}
	defer a.close()
	if err := a.openRooms(cfg, process.New(id, kinds, cfg.Image, bus, a.log, a.now), kinds); err != nil {
		return err
	}
	l, err := a.listen(ctx)
	if err != nil {
		return err
	}
	_ = a.nodes.FollowRoutes(ctx) // before any etcd starts; the regular task reports an error
	a.epochs.Begin(ctx)
	a.slots.Resume()
	for _, m := range a.store.Migrated {
		a.log.Info("state file migrated", "what", m)
		if err := a.journal.Append(wire.JournalEntry{Step: "MigrateState", By: "agent", Outcome: "ok",
			Evidence: m}); err != nil {
			l.Close()
			return err
		}
	}
	if err := a.journal.Append(wire.JournalEntry{Step: "AgentStart", By: "agent", Outcome: "ok",
		Evidence: "version " + version.Version}); err != nil {
		l.Close()
		return err
	}
	return a.serve(ctx, l, cfg.Ready)
}

func setDefaults(cfg *Config) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.GrantTTL == 0 {
		cfg.GrantTTL = grants.DefaultGrantTTL
	}
	if cfg.TidyEvery == 0 {
		cfg.TidyEvery = DefaultTidyEvery
	}
	if cfg.TidyAfter == 0 {
		cfg.TidyAfter = DefaultTidyAfter
	}
}

// open reads the state. Its lock is held.
func open(id wire.Identity, cfg Config) (*Agent, error) {
	a := &Agent{id: id, log: cfg.Logger, now: cfg.Now, local: local.Clients{}}
	if err := durable.MkdirAll(id.State(wire.DirLogs), 0o700); err != nil {
		return nil, err
	}
	var err error
	if a.exe, err = bootstrapBinary(id); err != nil {
		return nil, err
	}
	if a.store, err = state.Open(id); err != nil {
		return nil, err
	}
	peerTLS, err := pki.ClientConfig(id.PKIDir, pki.RoleAgent)
	if err != nil {
		return nil, err
	}
	etcdTLS, err := pki.ClientConfig(id.PKIDir, pki.RoleEtcdClient)
	if err != nil {
		return nil, err
	}
	if a.journal, err = journal.Open(id.State(wire.FileJournal), id.Node.Name); err != nil {
		return nil, err
	}
	a.journal.Now = cfg.Now
	a.grants = grants.New(id, a.store, a.journal, cfg.GrantTTL, a.now)
	a.peers = agentclient.NewClient(peerTLS, id.Ports.Agent)
	a.nodes = peers.New(peers.Config{Identity: id, State: a.store, Client: a.peers, Fence: a.grants.Fence})
	a.proxy = proxy.Client{Sock: id.State(wire.FileProxySock)}
	for _, slot := range state.Slots {
		a.local[slot] = local.NewClient(id, slot, etcdTLS)
	}
	return a, nil
}

func bootstrapBinary(id wire.Identity) (string, error) {
	if id.Binary != "" {
		return id.Binary, nil
	}
	exe, err := os.Executable()
	// After an upgrade in place the kernel names the replaced file.
	return strings.TrimSuffix(exe, " (deleted)"), err
}

func (a *Agent) close() {
	a.work.Wait()
	if a.slots != nil {
		a.slots.Close()
	}
	if a.rt != nil { // an agent that got as far as its state
		a.rt.Close()
	}
	a.peers.Close()
	for _, c := range a.local {
		c.Close()
	}
	if err := a.journal.Close(); err != nil {
		a.log.Error("journal not closed", "error", err)
	}
}

// notifyReady tells systemd; without it, nothing.
func (a *Agent) notifyReady() {
	if _, err := daemon.SdNotify(false, daemon.SdNotifyReady); err != nil {
		a.log.Warn("systemd not told that the agent is ready", "error", err)
	}
}
