package driver

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// LossRequest is what a person says about a loss.
type LossRequest struct {
	// Nodes of the cluster that is to be; empty: those of the stored spec that are
	// not declared lost.
	Nodes []wire.NodeRef
	// Declared are nodes that a person declares lost, by name.
	Declared []string
	// From names the node whose copy is to be used; empty: the best. Outside, where it
	// is set, is used instead of any.
	From    string
	Outside *Outside
	// Archive is what the cluster's archive holds: it completes a copy that ends before
	// it, and is the source where no directory is left. Nil: none, or not known.
	Archive *Archive
	// ArchiveWhy is why the cluster's archive is left out, though there is one.
	ArchiveWhy *wire.Refusal
	// Asking, when set, is told of the nodes that have not answered for some seconds.
	Asking func([]wire.NodeRef)
	// AcceptLoss accepts what is known to be lost; Despite asks for a seed though
	// quorum is not lost.
	AcceptLoss, Despite bool
	// BuildTerms are a person's for the data as it is; its quota is the new cluster's.
	wire.BuildTerms
	// Plan: nobody goes on from the answer, so that terms still missing refuse nothing.
	// LossView.Unmet has them.
	Plan bool
	// Known: no database is read to its end for an answer; what was found damaged
	// before counts. A build reads the copy that is chosen.
	Known bool
	// Automatic, where set: no person asked for it, and every look must find the proof
	// complete (pivot.NextAutomatic).
	Automatic *AutomaticRequest
	// Forecast is the end of the log that the plan chose; a worse one is refused.
	Forecast pivot.Position
}

// LossView is one look at the evidence after a loss, and what follows from it.
type LossView struct {
	At       time.Time
	Nodes    []LossNode
	Recovery pivot.Recovery
	Verdict  pivot.Verdict
	// Candidates, best first; Chosen is nil where there is none.
	Candidates []pivot.Candidate
	Chosen     *pivot.Candidate
	Decision   pivot.Decision
	// Outside is the source that a person named, or the archive where nothing else is left.
	Outside *Outside
	// Spec is the highest any agent stores; nil none.
	Spec *wire.Spec
	// Desired nodes, as the recovery would write them.
	Desired []wire.NodeRef

	terms   wire.BuildTerms // on which data is taken, the quota as it will be
	leftOut *wire.Refusal   // why the cluster's archive is
}

// LossNode is one node's answers. Evidence and Obs are nil where the agent gave
// none; Err says why.
type LossNode struct {
	Ref      wire.NodeRef
	Evidence *wire.EvidenceReply
	Obs      *wire.Observation
	Err      error
	// Heard are, of a silent node that was declared lost, the ports of its etcds that take
	// connections, and from whom.
	Heard []string
}

// SurveyLoss asks every known node for its evidence, once, in parallel, and judges
// it. Nothing is done. It never fails for a silent node; the error is the context's.
func (d *Driver) SurveyLoss(ctx context.Context, req LossRequest) (*LossView, error) {
	v := &LossView{At: time.Now().UTC()}
	asked, former := map[string]bool{}, map[string]bool{} // former: of epochs before, and no spec names it now
	refs := unique(slices.Concat(d.known(nil), req.Nodes))
	for len(refs) > 0 { // nodes that answers name are asked in a further round
		got := d.askEvidence(ctx, refs, req)
		for _, r := range refs {
			asked[r.Address] = true
		}
		refs = nil
		for _, n := range got {
			v.join(n)
			if n.Evidence == nil {
				continue
			}
			var known []wire.NodeRef
			if n.Evidence.Spec != nil {
				known = n.Evidence.Spec.Known()
			}
			for _, r := range known {
				delete(former, r.Address)
				if !asked[r.Address] {
					asked[r.Address] = true
					refs = append(refs, r)
				}
			}
			for _, r := range slices.Concat(n.Evidence.Peers, v.fellows(n.Evidence)) {
				if !asked[r.Address] {
					asked[r.Address], former[r.Address] = true, n.Evidence.Spec != nil
					refs = append(refs, r)
				}
			}
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	// Who was declared lost long ago, or removed, is heard where it answers, and missed
	// by nobody where it does not.
	v.Nodes = slices.DeleteFunc(v.Nodes, func(n LossNode) bool {
		return n.Evidence == nil && former[n.Ref.Address] && !slices.Contains(req.Declared, n.Ref.Name)
	})
	d.hear(ctx, v, req)
	d.judge(v, req)
	return v, nil
}

// JudgeLoss is SurveyLoss of answers that were gathered before; nobody is asked.
func (d *Driver) JudgeLoss(at time.Time, nodes []LossNode, req LossRequest) *LossView {
	v := &LossView{At: at, Nodes: nodes}
	d.judge(v, req)
	return v
}

// starting: an etcd runs and does not say yet who the members are; nothing is known
// of it that would be known in a moment.
func (v *LossView) starting() bool {
	return slices.ContainsFunc(v.Nodes, func(n LossNode) bool {
		return n.Evidence != nil && slices.ContainsFunc(n.Evidence.Slots, func(s wire.SlotEvidence) bool {
			return s.Running && (s.Directory == nil || slices.Contains(s.Directory.Unknown, "members"))
		})
	})
}

func (d *Driver) askEvidence(ctx context.Context, refs []wire.NodeRef, req LossRequest) []LossNode {
	out := make([]LossNode, len(refs))
	owed := newAsking(refs, req.Asking)
	defer owed.over()
	var wg sync.WaitGroup
	for i, ref := range refs {
		wg.Go(func() {
			n := LossNode{Ref: ref}
			n.Obs, n.Err = d.client.Observe(ctx, ref.Address)
			if n.Err == nil {
				n.Ref = n.Obs.Identity.Node
				n.Evidence, n.Err = d.client.Evidence(ctx, ref.Address, req.Known)
			}
			if n.Ref.Name == "" {
				n.Ref.Name = ref.Address
			}
			out[i] = n
			owed.answered(ref)
		})
	}
	wg.Wait()
	return out
}

// join keeps one entry a node: the one that answers.
func (v *LossView) join(n LossNode) {
	i := slices.IndexFunc(v.Nodes, func(o LossNode) bool {
		return o.Ref.Name == n.Ref.Name ||
			o.Ref.Address == n.Ref.Address
	})
	switch {
	case i < 0:
		v.Nodes = append(v.Nodes, n)
	case v.Nodes[i].Evidence == nil:
		v.Nodes[i] = n
	}
}

// judge fills the planner's part of a view.
func (d *Driver) judge(v *LossView, req LossRequest) {
	for _, n := range v.Nodes {
		if n.Evidence != nil && n.Evidence.Spec != nil && (v.Spec == nil || n.Evidence.Spec.Newer(*v.Spec) ||
			n.Evidence.Spec.Fuller(*v.Spec)) {
			v.Spec = n.Evidence.Spec
		}
	}
	slices.SortFunc(v.Nodes, func(a, b LossNode) int { return cmp.Compare(a.Ref.Name, b.Ref.Name) })
	v.forgetDeadLeader()
	e := pivot.Evidence{Homes: map[pivot.MemberID]string{}}
	epochs := v.epochsOf()
	for _, n := range v.Nodes {
		e.Nodes = append(e.Nodes, v.evidenceOf(n, epochs, &e))
	}
	v.heed(&req)
	v.leftOut = req.ArchiveWhy
	v.terms = v.termsOf(req)
	for _, n := range e.Nodes {
		for i := range n.Copies {
			n.Copies[i].Refused = v.refused(&n.Copies[i], req)
		}
	}
	for i := range e.Nodes {
		e.Nodes[i].Declared = slices.Contains(req.Declared, e.Nodes[i].Name)
	}
	v.Recovery = pivot.Recovery{Evidence: e, From: req.From, AcceptLoss: req.AcceptLoss, Despite: req.Despite,
		Forecast: req.Forecast,
		Promised: map[string]uint64{}, Stopped: map[string]bool{}, Grant: pivot.Grant{Held: pivot.No}}
	if req.Archive != nil && v.undone(req.Archive) == "" {
		v.Recovery.Archive = req.Archive.known()
	}
	if v.Outside = req.Outside; v.Outside == nil && req.From == "" && req.Archive != nil && !req.Archive.Locked &&
		v.nothingLeft() {
		v.Outside = req.Archive.source()
	}
	if v.Outside != nil {
		v.Recovery.Outside = v.Outside.copy(epochs)
		v.Recovery.Outside.AsOf, v.Recovery.Outside.Loses = cmp.Or(v.asOf(), v.Outside.Whose), v.lacksOf(v.Outside)
		v.Recovery.Outside.Further = v.Recovery.Outside.Further && v.Recovery.Outside.Loses == ""
		v.Recovery.Outside.Refused = v.refused(v.Recovery.Outside, req)
	}
	v.Desired = v.desired(req)
	v.Recovery.Desired = names(v.Desired)
	v.Recovery.Number = max(v.nextNumber(), req.Archive.newest()+1)
	v.refuseUnfit()
	d.fillFence(v)
	v.Verdict, v.Candidates, v.Chosen = pivot.JudgeLoss(e), v.Recovery.Candidates(), pivot.Chosen(v.Recovery)
	v.Decision = v.decide(req)
}

// forgetDeadLeader drops a leader that only learners name. They never campaign, so they name a
// dead one for ever.
func (v *LossView) forgetDeadLeader() {
	var learners []*wire.SlotEvidence
	for _, n := range v.Nodes {
		if n.Evidence == nil {
			continue
		}
		for i, sl := range n.Evidence.Slots {
			if n.learns(sl.Slot) {
				learners = append(learners, &n.Evidence.Slots[i])
			} else if sl.Leader != 0 {
				return
			}
		}
	}
	for _, sl := range learners {
		sl.Leader = 0
	}
}

// learns says whether the slot's etcd calls itself a learner.
func (n LossNode) learns(slot wire.Slot) bool {
	return n.Obs != nil && slices.ContainsFunc(n.Obs.Slots, func(s wire.SlotStatus) bool {
		return s.Slot == slot && s.Etcd != nil && s.Etcd.Learner
	})
}

// desired are the nodes asked for, else the stored ones that are not declared lost.
func (v *LossView) desired(req LossRequest) []wire.NodeRef {
	if len(req.Nodes) > 0 {
		return req.Nodes
	}
	if v.Recovery.Conflict() {
		return v.ofBothSides(req)
	}
	var nodes []wire.NodeRef
	switch {
	case v.Spec != nil:
		nodes = slices.Clone(v.Spec.Nodes)
	case v.Forgotten().Number != 0:
		for _, n := range v.Nodes {
			nodes = append(nodes, n.Ref)
		}
	}
	return slices.DeleteFunc(nodes, func(n wire.NodeRef) bool { return slices.Contains(req.Declared, n.Name) })
}

// ofBothSides are the nodes that any side of an epoch conflict names, those first that
// the side that a person chose does.
func (v *LossView) ofBothSides(req LossRequest) (out []wire.NodeRef) {
	for _, chosen := range []bool{true, false} {
		for _, n := range v.Nodes {
			if n.Evidence == nil || n.Evidence.Spec == nil || (n.Ref.Name == req.From) != chosen {
				continue
			}
			out = append(out, n.Evidence.Spec.Nodes...)
		}
	}
	return slices.DeleteFunc(unique(out), func(n wire.NodeRef) bool { return slices.Contains(req.Declared, n.Name) })
}

// clusterText is a cluster ID in words, empty of none.
func clusterText(id wire.ID) string {
	if id == 0 {
		return ""
	}
	return id.String()
}

// nextNumber is above every promise and every adopted epoch that was found.
func (v *LossView) nextNumber() uint64 {
	n := v.Forgotten().Number
	for _, x := range v.Nodes {
		if x.Evidence != nil {
			n = max(n, x.Evidence.Epoch.Number)
		}
		if x.Obs != nil {
			n = max(n, x.Obs.Epoch.Number)
			if x.Obs.Promise != nil {
				n = max(n, x.Obs.Promise.Number)
			}
		}
	}
	return n + 1
}

// epochsOf clusters: what agents have adopted and, where all have gone on since, what they
// noted of members that ran before. Of those only an older number is believed, the lowest:
// a note may have been written while its agent adopted the next.
func (v *LossView) epochsOf() map[wire.ID]uint64 {
	out, noted, newest := map[wire.ID]uint64{}, map[wire.ID]uint64{}, uint64(0)
	for _, n := range v.Nodes {
		if n.Evidence == nil {
			continue
		}
		if e := n.Evidence.Epoch; e.ClusterID != 0 {
			// one that went on under a higher number is of that
			out[e.ClusterID], newest = max(out[e.ClusterID], e.Number), max(newest, e.Number)
		}
		for _, sl := range n.Evidence.Slots {
			all := sl.Former
			if sl.Record != nil {
				all = append([]wire.Record{*sl.Record}, all...)
			}
			for _, r := range all {
				if have := noted[r.ClusterID]; r.ClusterID != 0 && r.Epoch != 0 && (have == 0 || r.Epoch < have) {
					noted[r.ClusterID] = r.Epoch
				}
			}
		}
	}
	for c, number := range noted {
		if _, known := out[c]; !known && number < newest {
			out[c] = number
		}
	}
	if e := v.Forgotten(); e.Number != 0 {
		for _, n := range v.Nodes {
			if n.Evidence != nil && n.Evidence.Noted.ClusterID != 0 {
				out[n.Evidence.Noted.ClusterID] = n.Evidence.Noted.Number
			}
		}
		out[e.ClusterID] = e.Number
	}
	return out
}

// evidenceOf turns a node's answers into the planner's facts.
func (v *LossView) evidenceOf(n LossNode, epochs map[wire.ID]uint64, e *pivot.Evidence) pivot.NodeEvidence {
	out := pivot.NodeEvidence{Name: n.Ref.Name, Agent: pivot.Silent, Heard: n.Heard}
	if n.Evidence == nil {
		if n.Err != nil {
			out.Why = agentclient.Why(n.Err)
		}
		return out
	}
	out.Agent, out.Epoch = pivot.Answers, n.Evidence.Epoch.Number
	out.Booted, out.BootedWhy = tris[n.Evidence.Booted], n.Evidence.BootedWhy
	out.Cluster = clusterText(n.Evidence.Epoch.ClusterID)
	if n.Obs != nil && n.Obs.Promise != nil {
		out.Promise = n.Obs.Promise.Number
	}
	for _, t := range n.Evidence.Tombstones {
		if t.Phase == wire.TombFinal {
			out.Buried = append(out.Buried, pivot.MemberID(t.MemberID))
		}
	}
	for _, sl := range n.Evidence.Slots {
		id := sl.Assigned
		if id == 0 && sl.Directory != nil {
			id = sl.Directory.MemberID
		}
		if id != 0 {
			e.Homes[pivot.MemberID(id)] = n.Ref.Name
		}
		switch {
		case sl.Gone:
			out.Gone = append(out.Gone, pivot.MemberID(id))
		case sl.Unusable:
			out.Unusable = append(out.Unusable, pivot.MemberID(id))
		}
		if sl.Tried {
			out.Tried = append(out.Tried, pivot.MemberID(id))
		}
		if sl.Running {
			out.Runs = append(out.Runs, pivot.MemberID(id))
			if sl.Serving && sl.Leader != 0 {
				out.Serves = append(out.Serves, pivot.MemberID(id))
			}
		}
		if c, ok := v.copyOf(n, sl.Slot, "", sl.Class, sl.Reason, sl.Directory, epochs, e); ok {
			if sl.Running {
				c.Class = pivot.Running
			}
			out.Copies = append(out.Copies, c)
		}
		out.Records = append(out.Records, records(sl)...)
	}
	for _, a := range n.Evidence.Attic {
		class := wire.ClassUnknown
		if a.Directory != nil {
			class = a.Directory.Class
		}
		if c, ok := v.copyOf(n, a.Slot, a.Name, class, a.Why, a.Directory, epochs, e); ok {
			if !a.Time.IsZero() {
				c.Retired = a.Time.UTC().Format(time.RFC3339)
			}
			out.Copies = append(out.Copies, c)
		}
	}
	return out
}

func records(sl wire.SlotEvidence) (out []pivot.Record) {
	all := sl.Former
	if sl.Record != nil {
		all = append([]wire.Record{*sl.Record}, all...)
	}
	for _, r := range all {
		p := pivot.Record{ID: pivot.MemberID(r.MemberID), Epoch: r.Epoch, Cluster: clusterText(r.ClusterID),
			Last: pivot.Position(r.At()), Revision: r.Reached()}
		if !r.LeaderContact.IsZero() {
			p.Contact = r.LeaderContact.UTC().Format(time.RFC3339)
		}
		out = append(out, p)
	}
	return out
}

// copyOf is one directory as the planner sees it; ok is false where there is none.
func (v *LossView) copyOf(n LossNode, slot wire.Slot, attic string, class wire.Class, reason string,
	dir *wire.DirEvidence, epochs map[wire.ID]uint64, e *pivot.Evidence) (pivot.Copy, bool) {
	if dir == nil || dir.Class == wire.ClassAbsent || dir.Class == wire.ClassEmpty {
		return pivot.Copy{}, false
	}
	c := pivot.Copy{Node: n.Ref.Name, Slot: pivot.SlotName(slot), Attic: attic, Class: classes[class], Reason: reason,
		Epoch: epochs[dir.ClusterID], Cluster: clusterText(dir.ClusterID),
		ID: pivot.MemberID(dir.MemberID), Last: pivot.Position(dir.LastEntry), First: dir.LogFrom,
		Revision: dir.Revision, Torn: dir.Torn}
	for _, id := range dir.Members.Removed {
		c.Removed = append(c.Removed, pivot.MemberID(id))
	}
	if slices.Contains(dir.Unknown, "members") {
		return c, true
	}
	where := n.Ref.Name + "/" + string(slot)
	if attic != "" {
		where = n.Ref.Name + " attic " + attic
	}
	c.Configs = configs(where, dir)
	for _, m := range slices.Concat(dir.Members.Voters, dir.Members.Learners) {
		v.home(m.ID, m.Name, m.PeerURLs, e)
	}
	for _, ch := range dir.Members.Changes {
		v.home(ch.ID, "", ch.PeerURLs, e)
	}
	return c, true
}

// home notes which node a member was on: by its peer URL, else by its name.
func (v *LossView) home(id wire.ID, name string, urls []string, e *pivot.Evidence) {
	if e.Homes[pivot.MemberID(id)] != "" {
		return
	}
	for _, raw := range urls {
		u, err := url.Parse(raw)
		if err != nil {
			continue
		}
		for _, n := range v.Nodes {
			if n.Ref.IsAt(u.Hostname()) {
				e.Homes[pivot.MemberID(id)] = n.Ref.Name
				return
			}
		}
	}
	for _, n := range v.Nodes {
		if n.Ref.Name == name {
			e.Homes[pivot.MemberID(id)] = name
		}
	}
}

// configs are the lists that a directory names: the applied one, and one after
// each change that its log holds above.
func configs(where string, dir *wire.DirEvidence) []pivot.Configuration {
	voters, learners := map[wire.ID]bool{}, map[wire.ID]bool{}
	for _, m := range dir.Members.Voters {
		voters[m.ID] = true
	}
	for _, m := range dir.Members.Learners {
		learners[m.ID] = true
	}
	now := func(from string) pivot.Configuration {
		return pivot.Configuration{From: where + ", " + from, Voters: sorted(voters), Learners: sorted(learners)}
	}
	out := []pivot.Configuration{now("applied")}
	for _, ch := range dir.Members.Changes {
		switch ch.Kind {
		case wire.ChangeAdd, wire.ChangePromote:
			delete(learners, ch.ID)
			voters[ch.ID] = true
		case wire.ChangeAddLearner:
			learners[ch.ID] = true
		case wire.ChangeRemove:
			delete(voters, ch.ID)
			delete(learners, ch.ID)
		default:
			continue
		}
		out = append(out, now(fmt.Sprintf("entry %d", ch.Index)))
	}
	return out
}

func sorted(set map[wire.ID]bool) (ids []pivot.MemberID) {
	for id := range set {
		ids = append(ids, pivot.MemberID(id))
	}
	slices.Sort(ids)
	return ids
}
