package driver

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Find asks for the agent of a node at all addresses at once. The node does not become part of later looks.
// Several calls may run at a time.
func (d *Driver) Find(ctx context.Context, name string, addresses []string) NodeView {
	ctx, found := context.WithCancel(ctx)
	defer found()
	tried := make([]NodeView, len(addresses))
	var wg sync.WaitGroup
	for i, a := range addresses {
		wg.Go(func() {
			if tried[i] = d.ask(ctx, []wire.NodeRef{{Name: name, Address: a}}, nil)[name]; tried[i].Obs != nil {
				found()
			}
		})
	}
	wg.Wait()
	if len(tried) == 0 {
		return NodeView{Ref: wire.NodeRef{Name: name}}
	}
	return tried[max(0, slices.IndexFunc(tried, func(n NodeView) bool { return n.Obs != nil }))]
}

// WhyUnfit says why a node could not get a member of the cluster that v shows. It is empty if nothing is known
// against the node. The words have no figures that change from look to look.
func (d *Driver) WhyUnfit(ctx context.Context, v *View, n NodeView) string {
	if n.Obs == nil {
		return agentclient.Why(n.Err)
	}
	epoch, disk, sl := n.Obs.Epoch, n.Obs.Disk, n.Obs.SlotOf(wire.SlotMember)
	switch {
	case epoch.Number == v.Epoch.Number && epoch.ClusterID != 0 && v.Epoch.ClusterID != 0 &&
		epoch.ClusterID != v.Epoch.ClusterID:
		return fmt.Sprintf("its agent belongs to cluster %s", epoch.ClusterID)
	case sl == nil || sl.Process.State != wire.ProcDown:
		return ""
	case fillSlot(v, *sl).Class == pivot.Foreign || sl.Class == wire.ClassUnknown && !sl.Reading:
		return "its data directory cannot be used: " + fillSlot(v, *sl).Reason
	case disk.TotalBytes > 0 && disk.FreeBytes < pivot.JoinNeeds(v.State.DBSize):
		return "its disk has no room for three times the database and the log"
	}
	if why := unfitFor(n.Obs, cmp.Or(v.wanted, v.Spec)); why != "" {
		return why
	}
	peers := append(slices.DeleteFunc(v.peers(), func(p peer) bool { return p.joins || p.node.Ref.Name == n.Ref.Name }),
		peer{node: &n, slot: wire.SlotMember, joins: true})
	if broken := d.brokenForJoining(ctx, peers); len(broken) > 0 {
		return broken[0].String()
	}
	return ""
}

// unfitFor is why a member could not start on a node. An agent judges by the etcd that its own spec names, so its
// word counts only once that is the wanted one.
func unfitFor(o *wire.Observation, want *wire.Spec) string {
	if o.Spec != nil && want != nil && (o.Spec.EtcdVersion != want.EtcdVersion || o.Spec.Image != want.Image) {
		return ""
	}
	return strings.Join(o.Unfit, "; ")
}

// Admitted says that the proxy of some node finds this member serving. That is known without the member's agent.
func (v *View) Admitted(id wire.ID) bool {
	return slices.ContainsFunc(v.Nodes, func(n NodeView) bool {
		return n.Obs != nil && n.Obs.Proxy != nil && slices.ContainsFunc(n.Obs.Proxy.Targets,
			func(t wire.ProxyTargetStatus) bool { return t.MemberID == id && t.Admitted })
	})
}
