package pivot

import (
	"fmt"
	"strconv"
	"strings"
)

// String is the state, one fact a line, in a stable order: what stories and the
// walk compare.
func (s State) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "want %s %s", s.Want.Target, strings.Join(s.Want.Nodes, " "))
	for _, id := range s.Want.Forget {
		fmt.Fprintf(&b, " forget=%s", id)
	}
	for _, n := range s.Want.Leave {
		b.WriteString(" leave=" + n)
	}
	for _, l := range s.Want.Lost {
		fmt.Fprintf(&b, " lost=%s:%q", l.Name, l.Why)
	}
	if s.Want.Version != "" {
		b.WriteString(" version=" + s.Want.Version)
	}
	fmt.Fprintf(&b, "\ngrant %s", s.Grant.Held)
	if s.Grant.By != "" {
		fmt.Fprintf(&b, " by=%q", s.Grant.By)
	}
	b.WriteByte('\n')
	for _, n := range s.Nodes {
		b.WriteString(n.String() + "\n")
	}
	if s.Epoch != 0 {
		fmt.Fprintf(&b, "epoch %d\n", s.Epoch)
	}
	if s.Founded {
		b.WriteString("founded\n")
	}
	if !s.ListKnown {
		b.WriteString("list unknown\n")
	}
	for _, u := range s.Unstarted {
		b.WriteString("unstarted " + u + "\n")
	}
	if s.ClusterVersion != "" || s.Downgrade != "" {
		fmt.Fprintf(&b, "cluster version %s downgrade=%s\n", s.ClusterVersion, s.Downgrade)
	}
	for _, m := range s.Members {
		b.WriteString(m.String())
		if m.ID == s.Leader {
			b.WriteString(" leader")
		}
		b.WriteByte('\n')
	}
	for _, t := range s.Tombstones {
		fmt.Fprintf(&b, "tombstone %s final=%t partial=%t\n", t.ID, t.Final, t.Partial)
	}
	if len(s.Proof.Members) > 0 || s.Proof.Differ != "" {
		fmt.Fprintf(&b, "proof %v differ=%q\n", s.Proof.Members, s.Proof.Differ)
	}
	if len(s.Preflight.Members) > 0 || len(s.Preflight.Problems) > 0 {
		fmt.Fprintf(&b, "preflight %v problems=%q\n", s.Preflight.Members, s.Preflight.Problems)
	}
	return b.String()
}

func (n Node) String() string {
	out := fmt.Sprintf("node %s %s spec=%s member[%s] seed[%s] proxy[routed=%s]",
		n.Name, n.Agent, n.SpecCurrent, n.Member, n.Seed, n.Proxy.Routed)
	if n.Unfit != "" {
		out += " unfit=" + strconv.Quote(n.Unfit)
	}
	if n.CAKey != "" {
		out += " cakey=" + string(n.CAKey)
	}
	if n.Behind {
		out += " behind"
	}
	if n.Cluster != "" {
		out += " cluster=" + n.Cluster
	}
	if n.RollUnfit != "" {
		out += " rollunfit=" + strconv.Quote(n.RollUnfit)
	}
	return out
}

func (s Slot) String() string {
	out := fmt.Sprintf("%s %s", s.Class, s.Proc)
	if s.ID != 0 {
		out += " id=" + s.ID.String()
	}
	if s.Assigned != 0 && s.Assigned != s.ID {
		out += " assigned=" + s.Assigned.String()
	}
	if s.PeerUp != Unknown {
		out += " peerup=" + s.PeerUp.String()
	}
	if s.Parked {
		out += " parked"
	}
	if s.Kept {
		out += " kept"
	}
	if s.LateRestarted {
		out += " late-restarted"
	}
	if s.Args != "" {
		out += " args=" + s.Args
	}
	for _, f := range []struct {
		name string
		is   bool
	}{{"learner", s.Learner}, {"gone", s.Gone}, {"failing", s.Failing}, {"can-roll-back", s.CanRollBack},
		{"on-trial", s.OnTrial}, {"cramped", s.Cramped}} {
		if f.is {
			out += " " + f.name
		}
	}
	for _, f := range []struct{ name, val string }{{"version", s.Version}, {"storage", s.Storage},
		{"outdated", s.Outdated}, {"rollfailed", s.RollFailed}, {"harms", s.Harms}} {
		if f.val != "" {
			out += " " + f.name + "=" + strconv.Quote(f.val)
		}
	}
	return out
}

func (m Member) String() string {
	out := fmt.Sprintf("member %s %s on %s/%s started=%s serves=%s atindex=%s",
		m.ID, m.Role, m.Node, m.Slot, m.Started, m.Serves, m.AtIndex)
	for _, f := range []struct {
		name string
		v    Tri
	}{{"late", m.Late}, {"settled", m.Settled}, {"clients", m.Clients}} {
		if f.v != Unknown {
			out += " " + f.name + "=" + f.v.String()
		}
	}
	if m.Moved != "" {
		out += " moved=" + strconv.Quote(m.Moved)
	}
	return out
}
