package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// grantJitter is how much longer, at most, a grant that others took part of is not
// asked for again.
const grantJitter = 2 * time.Second

// buildPoll is the pause between two questions about a build.
const buildPoll = 100 * time.Millisecond

// RecoverResult is what a recovery did.
type RecoverResult struct {
	View    *LossView // the last look
	Steps   int
	Seconds float64
	// Build is what the seed was made of; nil where none was built here.
	Build *wire.BuildReport
	// BuiltFrom is the copy that the build was asked to be made from.
	BuiltFrom *pivot.Candidate
}

// recovery is one call of Recover. number and build belong to its grant; another
// driver takes a number of its own, and looks.
type recovery struct {
	d      *Driver
	req    LossRequest
	number uint64
	node   string // that builds
	failed string // why the last build came to nothing; of is where what it was to be made of lies
	of     string
	doubt  bool // whether data that is there can be used
	res    RecoverResult
	silent time.Time // since when the answer has been one that may pass by itself
	worked time.Time // when something last did, be it after a long build
	// promises that agents made for it; only, where set, are the steps that it may take.
	promises int
	cut      bool // ended on purpose, as if it were killed
	only     []pivot.Kind
	// an agent's refusal of a step, word for word, and since when it has been the same
	refused struct {
		step, why string
		since     time.Time
	}
}

// Recover goes from a lost quorum to a seed whose epoch every node that answers
// has adopted; a pivot goes on from there. Errors: *RefusedError, the context's,
// or a step that kept failing. What was promised stays promised: the same call,
// or another driver's, takes a number above it and goes on. Databases are read to
// their end by SurveyLoss, which is called before, and by the build; in between only
// after a build that failed, to see whether another copy is to be chosen, and before it
// is said that nothing was lost.
func (d *Driver) Recover(ctx context.Context, req LossRequest) (RecoverResult, error) {
	began := time.Now()
	r := newRecovery(d, req)
	defer d.dropGrant(ctx)
	for {
		done, err := r.turn(ctx)
		r.res.Seconds = time.Since(began).Seconds()
		if err != nil {
			return r.res, r.giveBack(ctx, err)
		}
		if done {
			return r.res, nil
		}
	}
}

func newRecovery(d *Driver, req LossRequest) *recovery {
	return &recovery{d: d, req: req, worked: time.Now()}
}

func (r *recovery) turn(ctx context.Context) (done bool, err error) {
	req := r.req
	req.Known = r.failed == "" && !r.doubt
	v, err := r.d.SurveyLoss(ctx, req)
	if err != nil {
		return false, err
	}
	r.res.View = v
	if v.Recovery.Conflict() && len(r.req.Nodes) == 0 {
		r.req.Nodes = v.Desired // the specs of the sides differ, and one goes
	}
	if r.failed != "" && (v.Chosen == nil || v.Chosen.Where() != r.of) {
		r.failed = ""
	}
	r.numbered(v)
	v.Recovery.Building, v.Recovery.Failed = r.node, r.failed
	v.Decision = v.decide(r.req)
	step := v.Decision.Step
	switch {
	case step == nil && v.Decision.Waits():
		r.d.tell(Event{Kind: EventWait, Refusals: v.Decision.Refusals})
		return false, r.wait(ctx, v)
	case step == nil:
		// An agent that is stopping its member answers late; an etcd that is starting says soon
		// who the members are.
		if (r.res.Steps > 0 || r.req.Automatic != nil || v.starting() || leaderSeen(v.Decision)) && r.mayPass() {
			return false, sleep(ctx, slowPause)
		}
		return false, &RefusedError{v.Decision.Refusals}
	case step.Kind == pivot.Done && r.res.Steps == 0 && !v.Verdict.Serving && (req.Known || v.starting()) &&
		r.mayPass():
		// An etcd that ends over its database is started again and again. For a moment it is
		// there, and then its files are others than those that were read to their end.
		r.doubt = true
		return false, sleep(ctx, slowPause)
	case step.Kind == pivot.Done:
		r.d.tell(Event{Kind: EventDone, Step: *step})
		return true, nil
	}
	if len(r.only) > 0 && !slices.Contains(r.only, step.Kind) {
		return false, fmt.Errorf("what comes next is %s", step)
	}
	r.silent, r.doubt = time.Time{}, false
	r.d.tell(Event{Kind: EventStep, Step: *step})
	start := time.Now()
	if err := r.do(ctx, v, *step); err != nil {
		return false, r.again(ctx, *step, err, time.Since(start))
	}
	r.res.Steps++
	if step.Kind != pivot.TakeGrant {
		r.worked = time.Now()
	}
	if r.refused.step == step.String() {
		r.refused.step = ""
	}
	r.d.tell(Event{Kind: EventDone, Step: *step, Took: time.Since(start)})
	if r.d.cfg.AfterStep != nil {
		err := r.d.cfg.AfterStep(*step)
		r.cut = err != nil
		return false, err
	}
	return false, nil
}

// again pauses after a step that failed; an error is a step that goes on failing.
func (r *recovery) again(ctx context.Context, step pivot.Step, err error, took time.Duration) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	r.d.answerStale(err)
	r.d.tell(Event{Kind: EventFailed, Step: step, Err: err, Took: took})
	if time.Since(r.worked) > r.d.cfg.Timeout || r.refusedAgain(step, err, time.Now()) {
		return fmt.Errorf("%s: %w", step, err)
	}
	pause := slowPause
	if step.Kind == pivot.TakeGrant { // of several that begin at once, one must come to be alone
		pause += rand.N(grantJitter)
	}
	return sleep(ctx, pause)
}

// mayPass: what was found is looked at again, for as long as patience goes.
func (r *recovery) mayPass() bool {
	if r.silent.IsZero() {
		r.silent = time.Now()
	}
	return time.Since(r.silent) < patience
}

// refusedAgain: an agent has refused the step for longer than patience, each time in the
// same words; what passes by itself has other figures at every try.
func (r *recovery) refusedAgain(step pivot.Step, err error, now time.Time) bool {
	refusal := agentclient.AsRefusal(err)
	if refusal == nil {
		return false
	}
	if why := refusal.Error(); r.refused.step != step.String() || r.refused.why != why {
		r.refused.step, r.refused.why, r.refused.since = step.String(), why, now
	}
	return now.Sub(r.refused.since) > patience
}

func (r *recovery) do(ctx context.Context, v *LossView, step pivot.Step) error {
	switch step.Kind {
	case pivot.TakeGrant:
		return r.takeGrant(ctx, v)
	case pivot.PromiseEpoch:
		act, addr, err := r.act(v, step)
		if err != nil {
			return err
		}
		r.promises++ // also where its answer is lost
		got, err := r.d.client.Promise(ctx, addr, wire.PromiseRequest{Act: act, Number: v.Recovery.Number})
		if err == nil && !got.Stopped {
			err = fmt.Errorf("%s promised, and is not stopped yet: %s", step.Node, got.Why)
		}
		return err
	case pivot.BuildSeed:
		r.node, r.failed, r.of = step.Node, "", v.Chosen.Where()
		_, err := r.build(ctx, v)
		return err
	case pivot.AdoptEpoch:
		return r.adopt(ctx, v, step)
	case pivot.GiveUpPromise:
		return r.giveUp(ctx, v, step)
	case pivot.StartSeed:
		return r.open(ctx, v, step)
	}
	return fmt.Errorf("step %s is not one of a recovery", step.Kind)
}

// build begins the build of the chosen copy, or asks how it goes.
func (r *recovery) build(ctx context.Context, v *LossView) (done bool, err error) {
	c := v.Chosen
	if c == nil || c.Node != r.node {
		r.node = ""
		return true, nil // the evidence changed: look again
	}
	act, addr, err := r.act(v, pivot.Step{Kind: pivot.BuildSeed, Node: r.node, Why: c.Loss()})
	if err != nil {
		return true, err
	}
	req := wire.BuildRequest{Act: act, Number: v.Recovery.Number, Slot: wire.Slot(c.Slot),
		MinRevision: highestRevision(v), AcceptLoss: r.req.AcceptLoss, BuildTerms: v.terms}
	if c.Attic != "" {
		req.Slot, req.Attic = "", c.Attic
	}
	r.req.Archive.into(&req)
	req.Complete, req.Other = c.Completed, v.otherLog(c)
	if !c.Completed { // nothing is read from the archive, and its key may be on another node
		req.AgeKey = ""
	}
	if c.Path != "" {
		v.Outside.into(&req)
	}
	got, err := r.d.client.Build(ctx, addr, req)
	refused := new(wire.Refusal)
	switch {
	case errors.As(err, &refused) && (refused.Name == "OtherNode" || refused.Name == "SourceUnreadable"):
		r.node, r.failed = "", refused.Error()
		return true, nil
	case err != nil:
		return true, err
	case got.State == wire.BuildDone:
		r.res.Build, r.res.BuiltFrom, r.node = got.Report, c, ""
		return true, nil
	case got.State == wire.BuildFailed:
		r.node, r.failed = "", got.Error
		if got.BuildRefusal != nil {
			r.failed = got.BuildRefusal.Error()
		}
		return true, nil
	}
	return false, nil
}

// highestRevision any directory or record names (I6).
func highestRevision(v *LossView) (rev int64) {
	for _, n := range v.Recovery.Nodes {
		for _, c := range n.Copies {
			rev = max(rev, c.Revision)
		}
	}
	for _, n := range v.Notes() { // also what was undone since: somebody may have seen it
		rev = max(rev, n.Revision)
	}
	return rev
}

// adopt gives a node the newest epoch, and its spec.
func (r *recovery) adopt(ctx context.Context, v *LossView, step pivot.Step) error {
	act, addr, err := r.act(v, step)
	if err != nil {
		return err
	}
	epoch, spec := r.newestSpec(v, act.Number)
	return r.d.client.Adopt(ctx, addr, wire.AdoptRequest{Act: act, Epoch: epoch, Spec: spec})
}

// giveUp has a node under a promise go on with the cluster it is of, as the next epoch: its
// members start unchanged, and so they do where the others follow.
func (r *recovery) giveUp(ctx context.Context, v *LossView, step pivot.Step) error {
	act, addr, err := r.act(v, step)
	if err != nil {
		return err
	}
	epoch, spec := r.newestSpec(v, act.Number)
	epoch.Number = v.Recovery.Number
	spec.Epoch = epoch.Number
	return r.d.client.Adopt(ctx, addr, wire.AdoptRequest{Act: act, Epoch: epoch, Spec: spec})
}

// leaderSeen: the one thing in the way is a leader, which may be one that has not noticed yet.
func leaderSeen(d pivot.Decision) bool {
	return !slices.ContainsFunc(d.Refusals, func(f pivot.Refusal) bool { return f.Name != "LeaderSeen" })
}

// open starts the seed that was built. It runs by the spec of its own epoch, which its node
// has not got yet.
func (r *recovery) open(ctx context.Context, v *LossView, step pivot.Step) error {
	if err := r.adopt(ctx, v, step); err != nil {
		return err
	}
	act, addr, err := r.act(v, step)
	if err != nil {
		return err
	}
	epoch, _ := v.newest()
	return r.d.client.Start(ctx, addr, wire.StartRequest{Act: act, Slot: wire.SlotSeed, MemberID: wire.ID(step.ID),
		ClusterID: epoch.ClusterID})
}

// newestSpec is the newest adopted epoch and the spec that was stored in it, or as the
// first one that of a seed where it stands.
func (r *recovery) newestSpec(v *LossView, fence uint64) (wire.Epoch, wire.Spec) {
	epoch, seed := v.newest()
	spec := wire.Spec{V: wire.V, Target: wire.TargetSeed, Ports: r.d.ports}
	if v.Spec != nil {
		spec = *v.Spec
	}
	if spec.Epoch != epoch.Number {
		spec.Target, spec.Leaving, spec.Grow = wire.TargetSeed, nil, true
		spec.Nodes = v.behind(seed)
		spec.Settings.QuotaBytes = cmp.Or(r.req.QuotaBytes, spec.Settings.QuotaBytes)
		if v.Forgotten().Number != 0 {
			spec.Target, spec.Grow = v.forgottenTarget(), false
		}
	}
	r.d.specCount++
	spec.V, spec.Epoch, spec.Fence, spec.Count = wire.V, epoch.Number, fence, r.d.specCount
	return epoch, spec
}

// newest adopted epoch, with its IDs, and the node that has its seed's data.
func (v *LossView) newest() (epoch wire.Epoch, seed string) {
	for _, n := range v.Nodes {
		if n.Evidence == nil {
			continue
		}
		if e := n.Evidence.Epoch; e.Number > epoch.Number || e.Number == epoch.Number && epoch.ClusterID == 0 {
			epoch, seed = e, n.Ref.Name
		}
	}
	if epoch.Number == 0 {
		if epoch, seed = v.Forgotten(), ""; v.Chosen != nil {
			seed = v.Chosen.Node
		}
	}
	for _, n := range v.Nodes {
		if n.Evidence == nil {
			continue
		}
		if sl := n.Evidence.SlotOf(wire.SlotSeed); sl != nil && sl.Directory != nil &&
			sl.Directory.MemberID == epoch.SeedID && epoch.SeedID != 0 {
			seed = n.Ref.Name
		}
	}
	return epoch, seed
}

// behind are the desired nodes after the seed's, which the spec of a side that was
// not chosen need not name.
func (v *LossView) behind(seed string) []wire.NodeRef {
	refs := v.Desired
	if i := slices.IndexFunc(v.Nodes, func(n LossNode) bool { return n.Ref.Name == seed }); i >= 0 &&
		!slices.ContainsFunc(refs, func(n wire.NodeRef) bool { return n.Name == seed }) {
		refs = append([]wire.NodeRef{v.Nodes[i].Ref}, refs...)
	}
	refs = slices.Clone(first(refs, seed))
	for i := range refs {
		refs[i].UID = "" // the data of the new epoch may never have had that Node
	}
	return refs
}

// first puts a node before the others.
func first(refs []wire.NodeRef, name string) []wire.NodeRef {
	out := slices.Clone(refs)
	slices.SortStableFunc(out, func(a, b wire.NodeRef) int {
		switch {
		case a.Name == name && b.Name != name:
			return -1
		case b.Name == name && a.Name != name:
			return 1
		}
		return 0
	})
	return out
}

// membersSpec is what a driver drives towards after a recovery: members on the
// desired nodes, the one where the seed's data is first.
func (v *LossView) membersSpec() wire.Spec {
	_, seed := v.newest()
	return wire.Spec{Target: wire.TargetMembers, Nodes: v.behind(seed), Grow: true}
}

// act heads an RPC to one node: in recovery nodes may be of different epochs.
func (r *recovery) act(v *LossView, step pivot.Step) (act wire.Act, addr string, err error) {
	g := r.d.grant
	if g == nil || !g.valid() {
		return act, "", errNoGrant
	}
	for _, n := range v.Nodes {
		if n.Ref.Name != step.Node {
			continue
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		act = wire.Act{V: wire.V, Driver: r.d.cfg.Key, Number: g.number, Round: g.good, Step: string(step.Kind),
			Why: step.Why, Evidence: v.evidenceText()}
		if n.Obs != nil {
			act.Epoch = n.Obs.Epoch.Number
		}
		return act, n.Ref.Address, nil
	}
	return act, "", fmt.Errorf("%s was not asked", step.Node)
}

func (v *LossView) evidenceText() string {
	out := fmt.Sprintf("epoch %d quorum %s", v.Verdict.Epoch, v.Verdict.Quorum)
	if v.Chosen != nil {
		out += fmt.Sprintf("; best copy on %s ends at %s", v.Chosen.Node, v.Chosen.Last)
	}
	return out
}

// takeGrant takes a grant of every node that the recovery needs, and with it the
// number of the epoch that is to be made.
func (r *recovery) takeGrant(ctx context.Context, v *LossView) error {
	d := r.d
	d.dropGrant(ctx)
	g := r.grantOf(v)
	if err := d.hold(ctx, g); err != nil {
		return err
	}
	r.number = v.Recovery.Number
	d.log.Info("recovery grant taken", "number", g.number, "epoch to be", r.number)
	return nil
}

// grantOf is the grant to ask for: of each node in its own epoch, and of one whose agent
// has none in the newest, which it takes with the grant.
func (r *recovery) grantOf(v *LossView) *grant {
	need := pivot.GrantsFor(v.Recovery.Evidence, v.Recovery.Desired, v.Verdict.Epoch)
	g := &grant{stopped: make(chan struct{}), kick: make(chan struct{}, 1), epochs: map[string]wire.Epoch{}}
	g.enough = func(granted map[string]bool) bool {
		for _, n := range need.Every {
			if !granted[n] {
				return false
			}
		}
		have := 0
		for _, n := range need.Majority {
			if granted[n] {
				have++
			}
		}
		return len(need.Every)+len(need.Majority) > 0 && (len(need.Majority) == 0 ||
			have >= pivot.Majority(len(need.Majority)))
	}
	for _, n := range v.Nodes {
		g.refs = append(g.refs, n.Ref)
		if n.Obs != nil {
			g.number = max(g.number, n.Obs.Fence.Number)
			g.in(n)
		}
	}
	g.number++
	g.epoch, g.spec = r.newestSpec(v, g.number)
	return g
}

// in notes the epoch that a node's agent is in, if any.
func (g *grant) in(n LossNode) {
	if n.Obs.Epoch.Number != 0 {
		g.epochs[n.Ref.Name] = n.Obs.Epoch
	}
}

// fillFence is how far the fence stands, and the epochs that a grant goes on under.
func (d *Driver) fillFence(v *LossView) {
	g := d.grant
	held := g != nil && g.valid()
	if held {
		v.Recovery.Grant.Held = pivot.Yes
		g.mu.Lock()
		defer g.mu.Unlock()
	}
	for _, n := range v.Nodes {
		if n.Obs == nil {
			continue
		}
		if f := n.Obs.Fence; !held && f.LeftMillis > 0 && f.Holder != d.cfg.Key && v.Recovery.Grant.By == "" {
			v.Recovery.Grant.By = fmt.Sprintf("%s (number %d)", f.HolderName, f.Number)
		}
		if !held {
			continue
		}
		if g.epochs != nil {
			g.in(n)
		}
		if p := n.Obs.Promise; p != nil && p.Driver == d.cfg.Key && p.GrantNumber == g.number {
			v.Recovery.Promised[n.Ref.Name] = p.Number
			v.Recovery.Stopped[n.Ref.Name] = !slices.ContainsFunc(n.Obs.Slots, func(s wire.SlotStatus) bool {
				return s.Process.State != wire.ProcDown
			})
		}
	}
}
