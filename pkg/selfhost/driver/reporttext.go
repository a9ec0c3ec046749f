package driver

import (
	"fmt"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// ReportText is a report for people: what was found, chosen, done and lost.
func ReportText(r wire.RecoveryReport) string {
	var b strings.Builder
	say := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	who := "asked for by a person: bootstrap recover --yes " + strings.Join(r.Asked, " ")
	if r.Automatic {
		who = "no person asked for it: the policy for a lost quorum is Automatic"
	}
	say("recovery %s: %s", r.ID, r.Outcome)
	say("  began %s, by %s", r.Began.UTC().Format(time.RFC3339), r.By)
	say("  %s", strings.TrimSpace(who))
	if !r.Ended.IsZero() {
		say("  ended %s", r.Ended.UTC().Format(time.RFC3339))
	}
	say("\nfound: quorum of epoch %d is %s", r.Epoch, r.Quorum)
	for _, l := range r.Lists {
		say("  %s", l)
	}
	for _, n := range r.Nodes {
		if len(n.Found) == 0 {
			say("  %s: nothing", n.Node)
		}
		for _, f := range n.Found {
			say("  %s %s", n.Node, f)
		}
	}
	if len(r.Candidates) > 0 {
		say("  copies, best first:")
	}
	for _, c := range r.Candidates {
		say("    %s", c)
	}
	say("\nchosen: %s", orNone(r.Chosen))
	say("lost: %s", orNone(r.Lost))
	if bd := r.Build; bd != nil {
		say("\nseed: %s of cluster %s, epoch %d, from %s", bd.Epoch.SeedID, bd.Epoch.ClusterID, bd.Epoch.Number,
			bd.From)
		say("  entries %d to %d of its log kept (ended because: %s)", bd.KeptFrom, bd.KeptTo,
			orNone(bd.KeptEndedBecause))
		say("  revision %d, it was %d; everything older is compacted", bd.Revision, bd.RevisionBefore)
		if bd.Last > 0 {
			say("  what a node of the epoch before went on to accept above entry %d: `bootstrap recover report`, once "+
				"it is taken back", bd.Last)
		}
		say("  alarms cleared: %s; masterleases dropped: %d; auth: %t; replayed by etcd %s",
			orNone(strings.Join(bd.ClearedAlarms, "; ")), bd.Masterleases, bd.Auth, bd.Etcd)
		for _, l := range bd.Losses {
			say("  loss: %s", l)
		}
		if bd.Attic != "" {
			say("  what stood in its place: %s", bd.Attic)
		}
	}
	say("\ndone:")
	for _, s := range r.Steps {
		line := fmt.Sprintf("  %s %6.2f s  %s", s.Time.UTC().Format("15:04:05"), s.Seconds, s.Step)
		if s.Error != "" {
			line += "; failed, and looked at anew: " + s.Error
		}
		say("%s", line)
	}
	say("\nafter %.1f s the seed was built, after %.1f s it served, after %.1f s the members did (0: not reached)",
		r.SecondsToSeed, r.SecondsToServing, r.SecondsToMembers)
	for _, a := range r.Apiservers {
		switch {
		case a.Apiserver == nil:
			say("apiserver of %s: not known, its agent did not say", a.Node)
		case a.Text == "":
			say("apiserver of %s: %s", a.Node, a.State)
		default:
			say("apiserver of %s: %s, %s", a.Node, a.State, a.Text)
		}
	}
	return b.String()
}

func orNone(s string) string {
	if s == "" {
		return "none"
	}
	return s
}

// NodeReports is one node's answer about its reports; Err why its agent gave none.
type NodeReports struct {
	Ref   wire.NodeRef
	Reply *wire.ReportsReply
	Err   error
}
