package agent

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/process"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/slots"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agent/internal/state"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/pki"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/port"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/version"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// observeDeadline bounds one look at everything, below the driver's 2 s: what
// did not answer by then is unknown, and the rest is told.
const observeDeadline = 1500 * time.Millisecond

func (a *Agent) getObserve(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), observeDeadline)
	defer cancel()
	write(w, http.StatusOK, a.observe(ctx))
}

// observe looks at everything in parallel. Only what it read of a stopped directory is kept, until
// a file there changes.
func (a *Agent) observe(ctx context.Context) wire.Observation {
	epoch, spec, tombs := a.store.View()
	o := wire.Observation{V: wire.V, Time: a.now().UTC(), Identity: a.id, Version: version.Version,
		Epoch: epoch, Promise: a.store.Promise(), Problems: a.slots.HeldProblems(), Spec: spec, Tombstones: tombs,
		Fence: a.grants.Fence(), Slots: make([]wire.SlotStatus, len(state.Slots))}
	o.Former, o.Operator = a.store.Former(), a.operator.Present()
	o.Watch, o.Apiserver, o.Backup = a.watch.Said(), a.apiserver.Seen(), a.shipper.Status()
	for _, l := range a.loops {
		if r := l.Result(); !r.Time.IsZero() {
			o.Loops = append(o.Loops, r)
		}
	}
	var wg sync.WaitGroup
	var mu sync.Mutex
	problem := func(format string, args ...any) {
		mu.Lock()
		defer mu.Unlock()
		o.Problems = append(o.Problems, fmt.Sprintf(format, args...))
	}
	for i, slot := range state.Slots {
		wg.Go(func() {
			o.Slots[i] = a.slots.Observe(ctx, slot)
			if o.Slots[i].Class == wire.ClassUnknown {
				problem("slot %s: %s", slot, o.Slots[i].Reason)
			}
		})
	}
	var wanted state.Run
	var asking error
	if spec != nil { // begun early, since it may take as long as the rest
		wg.Go(func() {
			e, args, err := a.etcds.Wants(ctx, *spec, wire.SlotMember)
			wanted, asking = e.Run(args), err
		})
	}
	wg.Go(func() {
		st, err := a.proxy.Status(ctx)
		if err != nil {
			problem("%v%s", err, a.slots.LastEnd(process.NameProxy))
		}
		o.Proxy = st
	})
	wg.Go(func() {
		o.Certs = pki.Inspect(a.id.PKIDir, a.id.Node, proxyIPs(a.id, spec), a.now())
		o.CAKey = pki.KeyState(a.id)
		if why := a.admission.NotRenewed(); why != "" {
			problem("certificates not renewed: %s", why)
		}
		var err error
		if o.Disk, err = slots.Statfs(a.id.DataDir); err != nil {
			problem("disk of %s: %v", a.id.DataDir, err)
		}
	})
	wg.Wait()
	listen := sync.OnceValue(port.ReadTable)
	o.Unfit, o.SeedUnfit = a.unfit(&o, wire.SlotMember, listen), a.unfit(&o, wire.SlotSeed, listen)
	if spec != nil {
		a.slots.UnfitToRun(&o, wanted, asking)
	}
	a.slots.UnfitToRoll(ctx, &o)
	return o
}

func proxyIPs(id wire.Identity, spec *wire.Spec) []string {
	if spec == nil {
		return []string{id.Node.Proxy()}
	}
	return pki.ProxyAddresses(spec.Nodes)
}
