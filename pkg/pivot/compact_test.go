package pivot

import (
	"fmt"
	"strings"
)

// compact is the inverse of parseState.
func compact(s State) string {
	var b strings.Builder
	want := map[Target]string{TargetUnknown: "want nothing", TargetSeed: "want seed ",
		TargetMembers: "want "}[s.Want.Target]
	b.WriteString(want + strings.Join(s.Want.Nodes, " "))
	for _, id := range s.Want.Forget {
		b.WriteString(" forget=" + id.String())
	}
	for _, n := range s.Want.Leave {
		b.WriteString(" leave=" + n)
	}
	for _, l := range s.Want.Lost {
		b.WriteString(" lost=" + l.Name)
		if l.Why != "" {
			b.WriteString(":" + l.Why)
		}
	}
	if s.Want.Version != "" {
		b.WriteString(" version=" + s.Want.Version)
	}
	grant := map[Tri]string{Yes: "held", No: "free", Unknown: "unknown"}[s.Grant.Held]
	if s.Grant.By != "" {
		grant = "by " + s.Grant.By
	}
	b.WriteString("\ngrant " + grant + "\n")
	for _, n := range s.Nodes {
		b.WriteString(compactNode(n))
		if n.Unfit != "" {
			b.WriteString("unfit " + n.Name + " " + n.Unfit + "\n")
		}
		if n.RollUnfit != "" {
			b.WriteString("rollunfit " + n.Name + " " + n.RollUnfit + "\n")
		}
		if n.CAKey != "" {
			fmt.Fprintf(&b, "cakey %s %s\n", n.Name, n.CAKey)
		}
		if n.Disk.Known {
			fmt.Fprintf(&b, "disk %s %d MiB\n", n.Name, n.Disk.Free>>20)
		}
	}
	if s.Epoch != 0 {
		fmt.Fprintf(&b, "epoch %d\n", s.Epoch)
	}
	if s.DBSize > 0 {
		fmt.Fprintf(&b, "db %d MiB\n", s.DBSize>>20)
	}
	if !s.ListKnown {
		b.WriteString("list unknown")
		if s.Leader != 0 {
			b.WriteString(" leader=" + s.Leader.String())
		}
		b.WriteString("\n")
	}
	if s.Founded != s.ListKnown {
		b.WriteString(map[bool]string{true: "cluster founded\n", false: "cluster new\n"}[s.Founded])
	}
	if s.ClusterVersion != "" {
		b.WriteString("cluster version " + s.ClusterVersion)
		if s.Downgrade != "" {
			b.WriteString(" downgrade=" + s.Downgrade)
		}
		b.WriteString("\n")
	}
	for _, u := range s.Unstarted {
		b.WriteString("unstarted " + u + "\n")
	}
	for _, m := range s.Members {
		b.WriteString(compactMember(m, m.ID == s.Leader))
	}
	for _, t := range s.Tombstones {
		phase := "intended"
		switch {
		case t.Final:
			phase = "final"
		case t.Partial:
			phase = "partial"
		}
		fmt.Fprintf(&b, "tombstone %s %s\n", t.ID, phase)
	}
	if len(s.Proof.Members) > 0 {
		b.WriteString("proof")
		for _, id := range s.Proof.Members {
			b.WriteString(" " + id.String())
		}
		b.WriteString("\n")
	}
	if s.Proof.Differ != "" {
		b.WriteString("proof differ " + s.Proof.Differ + "\n")
	}
	if len(s.Preflight.Members) > 0 {
		b.WriteString("preflight")
		for _, id := range s.Preflight.Members {
			b.WriteString(" " + id.String())
		}
		b.WriteString("\n")
	}
	for _, p := range s.Preflight.Problems {
		b.WriteString("preflight problem " + p + "\n")
	}
	return b.String()
}

func compactNode(n Node) string {
	if n.Agent != Answers {
		return strings.TrimSpace(n.Name+" silent "+n.Why) + "\n"
	}
	out := n.Name + " answers"
	if n.Behind {
		out += " behind"
	}
	if n.SpecCurrent != Yes && !n.Behind {
		out += " spec=no"
	}
	if n.Cluster != "" {
		out += " cluster=" + n.Cluster
	}
	out += compactSlot(" member=", n.Member) + compactSlot(" seed=", n.Seed)
	if n.Proxy.Routed == Yes {
		out += " proxy=routed"
	}
	return out + "\n"
}

func compactSlot(key string, sl Slot) string {
	if sl == (Slot{Class: Absent, Proc: Down, PeerUp: No}) {
		return ""
	}
	out := key + sl.Class.String() + "/" + sl.Proc.String()
	if sl.ID != 0 {
		out += ":" + sl.ID.String()
	}
	if sl.Class == Running && sl.PeerUp != Yes {
		out += ",peerdown"
	}
	if sl.Parked {
		out += ",parked"
	}
	if sl.LateRestarted {
		out += ",late-restarted"
	}
	if sl.Class == Running && sl.Args != JoinerArgs {
		out += ",args=" + strings.ReplaceAll(sl.Args, "=", "~")
	}
	if sl.Assigned != 0 && sl.Assigned != sl.ID || sl.Class == Running && sl.Assigned == 0 && sl.ID != 0 {
		out += ",assigned=" + sl.Assigned.String()
	}
	if sl.Reason != "" {
		out += ",why=" + sl.Reason
	}
	if sl.Kept {
		out += ",kept"
	}
	if sl.Ended != "" {
		out += ",ended=" + sl.Ended
	}
	for _, w := range []struct {
		name string
		is   bool
	}{{"learner", sl.Learner}, {"gone", sl.Gone}, {"failing", sl.Failing}, {"can-roll-back", sl.CanRollBack},
		{"on-trial", sl.OnTrial}, {"cramped", sl.Cramped}} {
		if w.is {
			out += "," + w.name
		}
	}
	for _, w := range []struct{ name, val string }{{"version", sl.Version}, {"storage", sl.Storage},
		{"outdated", sl.Outdated}, {"rollfailed", sl.RollFailed}, {"harms", sl.Harms}} {
		if w.val != "" {
			out += "," + w.name + "=" + strings.ReplaceAll(w.val, " ", "~")
		}
	}
	return out
}

func compactMember(m Member, leader bool) string {
	where := m.Node + "/" + string(m.Slot)
	if m.Node == "" {
		where = m.URL
	}
	out := fmt.Sprintf("member %s %s on %s", m.ID, m.Role, where)
	if m.Started != Yes {
		out += " unstarted"
	}
	switch m.Serves {
	case Yes:
		out += " serves"
	case No:
		out += " notserving"
	}
	switch m.AtIndex {
	case Yes:
		out += " atindex"
	case No:
		out += fmt.Sprintf(" behind=%d", m.Lag)
	}
	if m.Late == Yes {
		out += " late"
	}
	switch m.Settled {
	case Yes:
		out += " settled"
	case No:
		out += " unsettled"
	}
	switch m.Clients {
	case Yes:
		out += " clients"
	case No:
		out += " noclients"
	}
	if m.Moved != "" {
		out += " moved=" + strings.ReplaceAll(m.Moved, " ", "~")
	}
	if leader {
		out += " leader"
	}
	return out + "\n"
}
