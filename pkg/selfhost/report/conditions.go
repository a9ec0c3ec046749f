package report

import (
	"fmt"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// These limits make a condition before anything fails.
const (
	expirySoon = 30 * 24 * time.Hour
	diskLow    = 10 // percent free
)

// newConditions has one line for each problem, and for the most important facts that are well.
func newConditions(r *Status, v *driver.View) []Condition {
	out := []Condition{r.quorumHeld(v), r.pivoted(v)}
	if v.AllMembersLost() {
		out = append(out, Condition{driver.AllMembersLost, "True", driver.AllMembersLostText})
	}
	for _, n := range r.Nodes {
		if n.Agent == "silent" {
			out = append(out, Condition{"AgentAnswers", "Unknown",
				fmt.Sprintf("%s at %s is silent: %s", n.Name, n.Address, n.Why)})
		}
		if n.Agent != "silent" && (n.Proxy == "no answer" || strings.HasPrefix(n.Proxy, "no target")) {
			out = append(out, Condition{"ProxyServes", "False", fmt.Sprintf("proxy of %s: %s", n.Name, n.Proxy)})
		}
		for _, p := range n.Problems {
			out = append(out, Condition{"NodeHealthy", "False", n.Name + ": " + p})
		}
	}
	for _, l := range v.Broken {
		out = append(out, Condition{"PeersReach", "False", l.String()})
	}
	out = append(out, r.watched()...)
	out = append(out, shippedCondition(v)...)
	out = append(out, r.alarmed(v)...)
	out = append(out, operatorConditions(v)...)
	for _, n := range v.Nodes {
		if n.Obs != nil && n.Obs.Disk.TotalBytes > 0 && n.Obs.Disk.FreeBytes*100/n.Obs.Disk.TotalBytes < diskLow {
			out = append(out, Condition{"DiskHasRoom", "False",
				fmt.Sprintf("%s has %s free of %s", n.Ref.Name, Bytes(n.Obs.Disk.FreeBytes),
					Bytes(n.Obs.Disk.TotalBytes))})
		}
	}
	for _, m := range r.Members {
		if m.slow != "" {
			out = append(out, Condition{"SlowDisk", "True", fmt.Sprintf("%s: %s; it is slow, not dead, and is not "+
				"replaced for that", m.Node, m.slow)})
		}
	}
	if c := r.Certificate; c != nil && c.NotAfter.Sub(r.Time) < expirySoon {
		out = append(out, Condition{"CertificatesValid", "False", fmt.Sprintf("%s of %s expires on %s", c.Name, c.Node,
			c.NotAfter.Format(time.DateOnly))})
	}
	return append(out, caKeyCondition(v)...)
}

// watched says what the agents wait for before they recover by themselves, and which apiservers a
// person has to restart. Each fact appears once.
func (r *Status) watched() (out []Condition) {
	said := map[string]bool{}
	add := func(typ, status, key, text string) { // agents look at different moments
		if !said[key] {
			said[key] = true
			out = append(out, Condition{typ, status, text})
		}
	}
	for _, n := range r.Nodes {
		if w := n.Watch; w != nil {
			switch w.Phase {
			case wire.WatchRecovers:
				add("Recovery", "True", n.Name, strings.TrimSpace(n.Name+" recovers without a person: "+w.Step))
			case wire.WatchWaits:
				for _, m := range w.Missing {
					about := strings.TrimSpace(m.Name + " " + m.Node)
					add("Recovery", "False", about, about+": "+m.Text)
				}
				if w.Error != "" {
					add("Recovery", "False", "error", "the last attempt of "+n.Name+" ended: "+w.Error)
				}
			}
		}
		if s := n.Apiserver; s != nil && s.State == wire.ApiserverFailed {
			add("ApiserverRestarted", "False", "api "+n.Name, fmt.Sprintf("%s, after the recovery to epoch %d: %s",
				n.Name, s.Epoch, s.Text))
		}
	}
	return out
}

// quorumHeld is False only if every node was heard: silent ones may have a quorum among themselves.
func (r *Status) quorumHeld(v *driver.View) Condition {
	c := Condition{"QuorumHeld", "Unknown", r.Quorum.Text}
	switch {
	case r.Quorum.held():
		c.Status = "True"
	case r.Quorum.none && !v.AnySilent():
		c.Status = "False"
	}
	return c
}

// alarmed names the member of each alarm as the table of members does.
func (r *Status) alarmed(v *driver.View) (out []Condition) {
	for _, a := range Alarms(v) {
		text := "etcd raised " + a.Type
		if a.Member != 0 {
			text += " for member " + a.Member.String()
		}
		for _, m := range r.Members {
			if m.ID == wire.ID(a.Member) && m.Node != "" {
				text += " on " + m.Node
			}
		}
		out = append(out, Condition{"NoAlarm", "False", text})
	}
	return out
}

func first(names []string) string {
	if len(names) == 0 {
		return "no node"
	}
	return names[0]
}

// pivoted says whether the cluster is as the spec wants it.
func (r *Status) pivoted(v *driver.View) Condition {
	c := Condition{Type: "Pivoted", Status: "Unknown", Text: "no member list could be read"}
	if !v.State.ListKnown {
		return c
	}
	seed := v.State.SeedMember()
	switch members := len(v.State.Voters()); {
	case r.Target == wire.TargetSeed && (seed == nil || len(v.State.Members) > 1):
		if seed != nil && seed.Role == pivot.Voter {
			members--
		}
		c.Status, c.Text = "False", fmt.Sprintf("under way back to one seed on %s: %d voters besides it; `bootstrap "+
			"unpivot` goes on, `bootstrap pivot` turns round", first(r.Wanted), members)
	case seed != nil && r.Target == wire.TargetSeed:
		c.Status, c.Text = "False", "one seed on "+seed.Node+"; `bootstrap pivot` makes managed members of it"
	case seed != nil:
		c.Status, c.Text = "False", "under way: the seed on "+seed.Node+" is still a member"
	default:
		c.Status, c.Text = "True", "managed members only, no seed"
	}
	return c
}
