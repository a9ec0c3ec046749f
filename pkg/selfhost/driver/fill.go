package driver

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/version"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// fill makes the planner's state of a look. want nil: the stored spec.
func (d *Driver) fill(v *View, want *wire.Spec, forget []wire.ID) {
	if want == nil {
		want = v.Spec
	}
	s := pivot.State{}
	if want != nil {
		s.Want.Target = pivot.TargetMembers
		if want.Target == wire.TargetSeed {
			s.Want.Target = pivot.TargetSeed
		}
		for _, n := range want.Nodes {
			s.Want.Nodes = append(s.Want.Nodes, n.Name)
		}
		for _, l := range want.Leaving {
			if _, wanted := want.Node(l.Name); !wanted {
				s.Want.Leave = append(s.Want.Leave, l.Name)
			}
			if l.Lost != "" {
				s.Want.Lost = append(s.Want.Lost, pivot.LostNode{Name: l.Name, Why: l.Lost})
			}
		}
		s.Want.Version = want.EtcdVersion
	}
	for _, id := range forget {
		s.Want.Forget = append(s.Want.Forget, pivot.MemberID(id))
	}
	for _, id := range d.cfg.LostMembers {
		s.Want.LostMembers = append(s.Want.LostMembers, pivot.MemberID(id))
	}
	s.Leader, s.Epoch = pivot.MemberID(v.Leader), v.Epoch.Number
	s.ListKnown, s.Founded = v.Members != nil, v.Epoch.ClusterID != 0
	s.Unstarted = v.unstarted()
	d.fillMembers(v, &s)
	s.Tombstones = tombstones(v)
	s.Grant = d.grantState(v, want)
	for i := range v.Nodes {
		if nv := &v.Nodes[i]; nv.Obs != nil || !slices.Contains(d.declared, nv.Ref.Name) &&
			concerned(&s, want, nv.Ref.Name) {
			s.Nodes = append(s.Nodes, d.fillNode(v, nv, want))
		}
	}
	s.Proof, s.Preflight = d.proofFor(v), d.preflightFor(v)
	s.Normalize()
	v.targets = d.targets(v, &s) // whom proxies drain follows from all of the above
	for i := range s.Nodes {
		if nv := v.Node(s.Nodes[i].Name); nv.Obs != nil {
			s.Nodes[i].Proxy = fillProxy(nv.Obs.Proxy, v.targets)
		}
	}
	v.State = s
}

// concerned: a silent node matters where the wish knows it, or a member is on it,
// or where no list says. One that was removed and is off is nobody's to wait for.
func concerned(s *pivot.State, want *wire.Spec, name string) bool {
	if !s.ListKnown || want == nil {
		return true
	}
	for _, n := range want.Known() {
		if n.Name == name {
			return true
		}
	}
	for _, m := range s.Members {
		if m.Node == name {
			return true
		}
	}
	return false
}

func (d *Driver) fillNode(v *View, nv *NodeView, want *wire.Spec) pivot.Node {
	n := pivot.Node{Name: nv.Ref.Name, Agent: pivot.Answers}
	if nv.Obs == nil {
		n.Agent = pivot.Silent
		if nv.Err != nil {
			n.Why = agentclient.Why(nv.Err)
		}
		return n
	}
	n.Behind = nv.Obs.Epoch.Number != 0 && nv.Obs.Epoch.Number < v.Epoch.Number
	n.Cluster, n.CAKey = clusterText(nv.Obs.Epoch.ClusterID), caKeyOf(nv.Obs.CAKey)
	if have := nv.Obs.Spec; have != nil && want != nil {
		stored := *have
		if v.Spec != nil && v.Spec.Fuller(stored) {
			// an older agent cannot keep them: written again it would be the same
			stored.Backup, stored.Image = v.Spec.Backup, v.Spec.Image
		}
		stored.Replaced = want.Replaced // it changes only with something else, and an older agent drops it
		n.SpecCurrent = tri(stored.Same(*want))
	} else {
		n.SpecCurrent = pivot.No
	}
	for _, sl := range nv.Obs.Slots {
		*n.Slot(pivot.SlotName(sl.Slot)) = fillSlot(v, sl)
	}
	n.Disk = pivot.Disk{Known: nv.Obs.Disk.TotalBytes > 0, Free: nv.Obs.Disk.FreeBytes}
	n.Unfit = unfitFor(nv.Obs, want)
	if want != nil && want.Target == wire.TargetSeed {
		n.Unfit = strings.Join(nv.Obs.SeedUnfit, "; ")
	}
	n.RollUnfit = strings.Join(nv.Obs.RollUnfit, "; ")
	return n
}

// failingDeaths in a row are proof that what a member was rolled to does not come
// up: its agent started it as often, each time after a longer pause.
const failingDeaths = 3

// removed: the list no longer names the member, or a tombstone says so for good.
func (v *View) removed(id wire.ID) bool {
	for _, nv := range v.Nodes {
		if nv.Obs == nil {
			continue
		}
		for _, t := range nv.Obs.Tombstones {
			if t.MemberID == id && t.Phase == wire.TombFinal {
				return true
			}
		}
	}
	for _, m := range v.Members {
		if m.ID == id {
			return false
		}
	}
	return v.Members != nil
}

var classes = map[wire.Class]pivot.Class{
	wire.ClassAbsent: pivot.Absent, wire.ClassEmpty: pivot.Empty, wire.ClassRunning: pivot.Running,
	wire.ClassWhole: pivot.Whole, wire.ClassPart: pivot.Part, wire.ClassForeign: pivot.Foreign,
}

var procs = map[wire.ProcState]pivot.Proc{wire.ProcDown: pivot.Down, wire.ProcUp: pivot.Up,
	wire.ProcServing: pivot.Serving}

func fillSlot(v *View, sl wire.SlotStatus) pivot.Slot {
	out := pivot.Slot{Class: classes[sl.Class], Reason: sl.Reason, ID: pivot.MemberID(sl.MemberID),
		Proc:   procs[sl.Process.State],
		PeerUp: tri(sl.Process.PeerUp), Reading: sl.Reading, Assigned: pivot.MemberID(sl.Assigned), Parked: sl.Parked,
		LateRestarted: sl.LateRestarts > 0, Args: applyArgs(sl.Process.Args)}
	out.Gone, out.Outdated, out.RollFailed, out.CanRollBack = sl.Gone, sl.Outdated, sl.RollFailed, sl.CanRollBack
	out.OnTrial, out.Harms, out.Cramped = sl.OnTrial, sl.Harms, sl.Cramped
	out.Failing = sl.Process.Deaths >= failingDeaths
	if sl.Etcd != nil {
		out.Version, out.Storage, out.Learner = sl.Etcd.Version, sl.Etcd.StorageVersion, sl.Etcd.Learner
	}
	out.Kept = sl.Wanted && !sl.Parked && out.Proc == pivot.Down
	if sl.Wanted && sl.Process.Deaths > 0 && sl.Process.State != wire.ProcServing && !sl.Process.PeerUp {
		out.Ended = sl.Process.LastExit
	}
	if sl.Class == wire.ClassRunning && out.ID == 0 {
		out.ID = pivot.MemberID(sl.Assigned) // running, and not far enough to say its ID
	}
	if own := sl.Assigned != 0 && sl.Assigned == sl.MemberID; sl.Class == wire.ClassWhole && v.Epoch.ClusterID != 0 &&
		sl.ClusterID != v.Epoch.ClusterID && own {
		out.Class = pivot.Older
		out.Reason = fmt.Sprintf("this node's own of an epoch before: member %s of cluster %s", sl.MemberID,
			sl.ClusterID)
	} else if sl.Class == wire.ClassWhole && v.Epoch.ClusterID != 0 && sl.ClusterID != v.Epoch.ClusterID {
		out.Class = pivot.Foreign
		out.Reason = fmt.Sprintf("a directory of cluster %s, member %s; this cluster is %s", sl.ClusterID, sl.MemberID,
			v.Epoch.ClusterID)
	}
	if out.Class == pivot.Whole && v.removed(sl.MemberID) {
		out.Class = pivot.Older
		out.Reason = fmt.Sprintf("member %s was removed from this cluster", sl.MemberID)
	}
	return out
}

func fillProxy(p *wire.ProxyStatus, want []wire.ProxyTarget) pivot.Proxy {
	if p == nil {
		return pivot.Proxy{}
	}
	have, admitted := map[string]bool{}, false
	for _, t := range p.Targets {
		have[targetKey(t.ProxyTarget)] = true
		admitted = admitted || t.Mode == wire.Serve && t.Admitted
	}
	same := len(have) == len(want)
	for _, t := range want {
		same = same && have[targetKey(t)]
	}
	return pivot.Proxy{Routed: tri(same && admitted)}
}

func targetKey(t wire.ProxyTarget) string {
	return fmt.Sprintf("%s %s %s %s", t.Address, t.Slot, t.MemberID, t.Mode)
}

func (d *Driver) fillMembers(v *View, s *pivot.State) {
	var leaderIndex uint64
	if _, sl := v.SlotOfMember(v.Leader); sl != nil && sl.Etcd != nil {
		leaderIndex, s.DBSize = sl.Etcd.Index, sl.Etcd.DBSize
		s.ClusterVersion, s.Downgrade = version.MinorOf(sl.Etcd.ClusterVersion),
			version.MinorOf(sl.Etcd.DowngradeTarget)
	}
	for _, m := range v.Members {
		node, slot := v.place(m, d.ports)
		pm := pivot.Member{ID: pivot.MemberID(m.ID), Node: node, Slot: pivot.SlotName(slot), Role: pivot.Voter,
			Started: tri(m.Name != "")}
		if len(m.PeerURLs) > 0 {
			pm.URL = m.PeerURLs[0]
		}
		if m.Learner {
			pm.Role = pivot.Learner
		}
		if nv := v.Node(node); nv != nil && nv.Obs != nil {
			d.fillProgress(&pm, nv.Obs.SlotOf(slot), leaderIndex)
			pm.Settled = settledFor(nv.Obs, slot)
			if sl := nv.Obs.SlotOf(slot); sl != nil && sl.MemberID == m.ID && sl.Process.State != wire.ProcDown {
				pm.Moved = v.moved(m.ID, nv)
			}
		}
		pm.Clients = v.clients(m.ID)
		s.Members = append(s.Members, pm)
	}
	d.mu.Lock()
	d.leaderIndex = leaderIndex
	d.mu.Unlock()
}

// moved says which member lists another at an address that is none of its node's. Each
// one's own list counts: those of members that were told while stopped may differ.
func (v *View) moved(id wire.ID, at *NodeView) string {
	for _, nv := range v.Nodes {
		for _, sl := range nv.slots() {
			if sl.Etcd == nil {
				continue
			}
			for _, m := range sl.Etcd.Members {
				if m.ID != id || len(m.PeerURLs) == 0 {
					continue
				}
				if u, err := url.Parse(m.PeerURLs[0]); err == nil && !at.Ref.IsAt(u.Hostname()) {
					return fmt.Sprintf("%s lists it at %s, its agent is at %s", nv.Ref.Name, m.PeerURLs[0],
						at.Ref.Address)
				}
			}
		}
	}
	return ""
}

// settleTime is etcd's HealthInterval (server/etcdserver/server.go, 5 s) and what
// a connection takes: so long a member must have run before etcd counts it as
// connected when it judges the removal of another.
const settleTime = 6 * time.Second

// settledFor compares two times of one machine's clock.
func settledFor(o *wire.Observation, slot wire.Slot) pivot.Tri {
	sl := o.SlotOf(slot)
	if sl == nil || sl.Process.StartedAt.IsZero() {
		return pivot.Unknown
	}
	return tri(o.Time.Sub(sl.Process.StartedAt) >= settleTime)
}

// clients says whether any proxy has connections to a member.
func (v *View) clients(id wire.ID) pivot.Tri {
	out := pivot.No
	for _, nv := range v.Nodes {
		if nv.Obs == nil || nv.Obs.Proxy == nil {
			out = pivot.Unknown
			continue
		}
		for _, t := range nv.Obs.Proxy.Targets {
			if t.MemberID == id && t.Connections > 0 {
				return pivot.Yes
			}
		}
	}
	return out
}

// fillProgress judges one member against the leader of the same look.
func (d *Driver) fillProgress(pm *pivot.Member, sl *wire.SlotStatus, leaderIndex uint64) {
	if sl == nil {
		return
	}
	pm.Serves = tri(sl.Process.State == wire.ProcServing && sl.Etcd != nil && sl.Etcd.From == "status" &&
		sl.Etcd.Leader != 0)
	// A member that ran and died before its name was in the list has run all the
	// same: its agent recorded its log.
	if sl.Process.State == wire.ProcUp || sl.Process.State == wire.ProcServing || sl.Recorded &&
		sl.Assigned == wire.ID(pm.ID) {
		pm.Started = pivot.Yes
	}
	if sl.Etcd == nil || leaderIndex == 0 {
		return
	}
	if leaderIndex > sl.Etcd.Applied {
		pm.Lag = leaderIndex - sl.Etcd.Applied
	}
	pm.AtIndex = tri(pm.Lag <= inSyncEntries)
	d.mu.Lock()
	before := d.leaderIndex
	d.mu.Unlock()
	pm.Late = tri(sl.Etcd.SnapshotReceived && sl.Process.State == wire.ProcUp && before > 0 &&
		sl.Etcd.Applied >= before)
}
