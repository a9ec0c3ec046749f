package agent

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/admission"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/apiserver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/attic"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/epochs"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/evidence"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/local"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/loop"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/membership"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/process"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/reports"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/shipping"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/slots"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/state"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/watch"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/internal/peernet"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// How often an agent looks whether it may prune its attic, and for how long quorum must have been held
// at every look before it does.
const (
	DefaultTidyEvery = attic.DefaultEvery
	DefaultTidyAfter = attic.DefaultAfter
)

// openRooms gives each part of the agent what it needs of the others. kinds says how each process
// of this node is run, which rt does.
func (a *Agent) openRooms(cfg Config, rt process.Runtime, kinds map[process.Name]wire.Runtime) (err error) {
	a.rt = rt
	a.units = kinds[process.NameProxy] == wire.RuntimeSystemd
	pods := map[wire.Slot]bool{}
	for _, slot := range state.Slots {
		pods[slot] = kinds[process.Name(slot)] == wire.RuntimeStaticPod
	}
	a.etcds = local.NewTable(a.id, pods, a.store.Epoch)
	a.records = local.OpenRecords(a.id, local.Watched{Runtime: rt, Etcds: a.local, Epoch: a.store.Epoch, Now: a.now})
	a.reports = &reports.Keeper{Identity: a.id}
	a.evidence = evidence.New(evidence.Config{
		Identity: a.id, Exe: a.exe, Log: a.log, Now: a.now, State: a.store,
		Peers: a.nodes.Known, Records: a.records.Of, Calm: a.calm, Booted: cfg.Automatic.Booted,
		Process: func(slot wire.Slot) (wire.Process, error) { return rt.Process(process.Name(slot)) },
		Live:    func(ctx context.Context, slot wire.Slot) (datadir.Live, error) { return a.local[slot].Live(ctx) },
		NoEtcd:  func(ctx context.Context, ev wire.DirEvidence) *wire.Refusal { return a.epochs.NoEtcd(ctx, ev) },
	})
	a.attic = &attic.Attic{Config: attic.Config{
		Identity: a.id, Exe: a.exe, Log: a.log, Now: a.now, Journal: a.journal, State: a.store,
		Observe: a.observe, Peer: a.peers.Observe, Retired: a.evidence.Retired,
		Act: a.grants.Act, Driven: func() bool { return a.grants.Fence().LeftMillis > 0 },
		StaleBuilds:  func() ([]string, error) { return a.epochs.StaleBuilds() },
		RemoveBuilds: func(paths []string) { a.epochs.RemoveBuilds(paths) },
		Every:        cfg.TidyEvery, After: cfg.TidyAfter,
	}}
	a.slots = slots.New(slots.Config{
		Identity: a.id, Exe: a.exe, Log: a.log, Now: a.now, Journal: a.journal, State: a.store,
		Runtime: rt, Clients: a.local, Etcds: a.etcds, LogSyncs: a.logSyncs.Of,
		Act: a.grants.Act, Holder: a.grants.HolderName, ToAttic: a.attic.Retire, Proxy: a.proxy.Status,
	})
	a.epochs = epochs.New(epochs.Config{
		Identity: a.id, Exe: a.exe, Log: a.log, Now: a.now, Journal: a.journal, State: a.store,
		Grants: a.grants, Slots: a.slots, Peers: a.nodes, Records: a.records.Of, ToAttic: a.attic.Retire,
		FailAt: cfg.failAt,
	})
	a.members = membership.New(membership.Config{
		Identity: a.id, Log: a.log, State: a.store, Clients: a.local,
		Act: a.grants.Act, Fence: a.nodes.AskFence, Hold: a.holdAt, SendClientsOn: a.slots.SendClientsOn,
	})
	a.admission = &admission.Office{Config: admission.Config{
		Identity: a.id, Log: a.log, Now: a.now, Journal: a.journal, State: a.store,
		NoQuorum: a.attic.NoQuorum, Leader: a.attic.Leader, Caller: callerOf, GiveKey: a.peers.GiveCAKey,
		Renew: func(ctx context.Context, in map[string]wire.Renewal) (map[string]string, error) {
			return a.peers.RenewCerts(ctx, a.nodes.Known(), in)
		},
	}}
	a.apiserver = &apiserver.Keeper{
		Identity: a.id, Log: a.log, Now: a.now, Journal: a.journal, Adopted: a.store.Epoch, Serves: a.proxyServes,
		Restart: cfg.Automatic.Apiserver, ManifestDir: cfg.Automatic.ManifestDir,
	}
	a.watch = &watch.Keeper{Log: a.log, Now: a.now}
	a.runWatch = func(ctx context.Context) {
		if cfg.Automatic.Watch != nil {
			cfg.Automatic.Watch(ctx, WatchHooks{
				Identity: a.id, Calm: a.calm, Tell: a.watch.Tell, Archive: a.epochs.ArchiveSight,
				Spec: func() *wire.Spec { _, spec, _ := a.store.View(); return spec },
			})
		}
	}
	a.shipper, err = shipping.New(shipping.Config{
		Identity: a.id, Exe: a.exe, Log: a.log, Now: a.now, State: a.store,
		Manifests: cfg.Automatic.ManifestDir, Voters: a.voters, Peer: a.peers.Backup,
		Etcd: func(ctx context.Context, spec wire.Spec) (binary, version string, err error) {
			e, err := a.etcds.Find(ctx, spec)
			return e.Binary, e.Version, err
		},
	})
	a.loops = a.regular()
	return errors.Join(err, a.epochs.RememberLineage())
}

// regular is what the agent does every so often while it serves.
func (a *Agent) regular() []*loop.Loop {
	tend := func(ctx context.Context) error { a.pulse.beat(); return a.slots.Record(ctx) }
	disk := func(ctx context.Context) error { a.logSyncs.Look(ctx, a.rt, a.local); return nil }
	proxy := &process.ProxyWatch{Runtime: a.rt, Status: a.proxy.Status, Log: a.log}
	nudger := &local.Nudger{Identity: a.id, Clients: a.local, Others: a.nodes.Known}
	return []*loop.Loop{
		{Name: "record seed and member", Every: 100 * time.Millisecond, Do: tend},
		{Name: "record how far their logs are", Every: time.Second, Do: a.records.Look, Last: true},
		{Name: "restart the apiserver after a recovery", Every: time.Second, Do: a.apiserver.Look},
		{Name: "confirm the epoch", Every: time.Second, Do: a.nodes.Confirm},
		{Name: "follow newer epochs of other nodes", Every: 2 * time.Second, Do: a.epochs.HeedPeers},
		{Name: "follow a newer epoch of the archive", Every: 2 * time.Second, Do: a.epochs.HeedArchive},
		{Name: "learn former epochs", Every: 2 * time.Second, Do: a.nodes.Lineage},
		{Name: "point the proxy at the members", Every: 2 * time.Second, Do: a.nodes.Follow},
		{Name: "restart a proxy that hangs", Every: time.Second, Do: proxy.Look},
		{Name: "choose the certificate that etcd dials with", Every: peernet.Every, Do: a.nodes.FollowRoutes},
		{Name: "give peer connections their timeouts", Every: peernet.Every, Do: a.slots.PeerTimeouts()},
		{Name: "write once after a snapshot", Every: 2 * time.Second, Do: nudger.Look},
		{Name: "measure etcd's disk", Every: 10 * time.Second, Do: disk},
		{Name: "prune the attic", Every: a.attic.Every, Do: a.attic.Look},
	}
}

// startLoops starts what the agent does by itself until ctx ends: the regular tasks, and those that
// decide themselves when they work next.
func (a *Agent) startLoops(ctx context.Context) {
	for _, l := range a.loops {
		a.work.Go(func() { l.Run(ctx, a.log) })
	}
	watchdog := func(ctx context.Context) { a.pulse.watchdog(ctx, a.log) }
	for _, run := range []func(context.Context){watchdog, a.evidence.Run, a.admission.Run, a.shipper.Run, a.runWatch} {
		a.work.Go(func() { run(ctx) })
	}
}

// holdAt has the proxy of a node pause client traffic, or go on.
func (a *Agent) holdAt(ctx context.Context, n wire.NodeRef, in wire.HoldRequest) error {
	if n.Name == a.id.Node.Name {
		return a.proxy.Hold(ctx, in)
	}
	return a.peers.Hold(ctx, n.Address, in)
}

// proxyServes says whether the proxy has a member for clients.
func (a *Agent) proxyServes(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	st, err := a.proxy.Status(ctx)
	return err == nil && slices.ContainsFunc(st.Targets, func(t wire.ProxyTargetStatus) bool { return t.Admitted })
}

// voters are those of this node that answer.
func (a *Agent) voters(ctx context.Context) (out []shipping.Voter) {
	for slot, c := range a.local {
		if p, err := a.rt.Process(Name(slot)); err != nil || p.State == wire.ProcDown {
			continue
		}
		st, err := c.Status(ctx)
		if err != nil || st.GetIsLearner() {
			continue
		}
		if list, err := c.List(ctx, false); err == nil {
			h := st.GetHeader()
			out = append(out, shipping.Voter{Slot: slot, MemberID: wire.ID(h.GetMemberId()),
				ClusterID: wire.ID(h.GetClusterId()), Members: list})
		}
	}
	return out
}
