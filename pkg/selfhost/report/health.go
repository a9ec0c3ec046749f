package report

import (
	"slices"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot/advice"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/refusals"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
)

// Health is the whole status in one word.
type Health string

// The values of Health.
const (
	Well     Health = "well"
	Degraded Health = "degraded"
	NoQuorum Health = "no-quorum"
	NotKnown Health = "unknown"
)

// ExitCode is what monitors take for OK, WARNING, CRITICAL and UNKNOWN.
func (h Health) ExitCode() int { return slices.Index([]Health{Well, Degraded, NoQuorum, NotKnown}, h) }

func (r *Status) health() Health {
	switch {
	case r.Quorum.none:
		return NoQuorum
	case !r.Quorum.held():
		return NotKnown
	case slices.ContainsFunc(r.Advice, func(a advice.Advice) bool { return a.Need != advice.Nothing }):
		return Degraded
	}
	return Well
}

// faults are the conditions that say that something is wrong, the worst first.
var faults = []Condition{
	{Type: driver.AllMembersLost, Status: "True"},
	{Type: "QuorumHeld", Status: "False"},
	{Type: "QuorumHeld", Status: "Unknown"},
	{Type: "NoAlarm", Status: "False"},
	{Type: "Recovery", Status: "True"},
	{Type: "Recovery", Status: "False"},
	{Type: "ApiserverRestarted", Status: "False"},
	{Type: "AgentAnswers", Status: "Unknown"},
	{Type: "NodeHealthy", Status: "False"},
	{Type: "ProxyServes", Status: "False"},
	{Type: "DiskHasRoom", Status: "False"},
	{Type: "CertificatesValid", Status: "False"},
	{Type: "LogShipped", Status: "False"},
	{Type: "BackupVerified", Status: "False"},
	{Type: "OperatorHindered", Status: "True"},
	{Type: "SlowDisk", Status: "True"},
}

// rank is the place of a condition among the faults. One that is no fault comes after all of them.
func (c Condition) rank() int {
	if i := slices.Index(faults, Condition{Type: c.Type, Status: c.Status}); i >= 0 {
		return i
	}
	return len(faults)
}

// worstFirst is the order for people. Programs get the order of the first release.
func (r *Status) worstFirst() []Condition {
	return slices.SortedStableFunc(slices.Values(r.Conditions), func(a, b Condition) int { return a.rank() - b.rank() })
}

// warnings are advice on the faults that are left when all members serve, once for each type.
func (r *Status) warnings() (out []advice.Advice) {
	for _, c := range r.worstFirst() {
		// The planner has looked at the quorum and at the agents that matter.
		if c.rank() == len(faults) || c.Type == "AgentAnswers" || c.Type == "Recovery" ||
			len(out) > 0 && out[len(out)-1].Situation == c.Type {
			continue
		}
		out = append(out, advice.Advice{Situation: c.Type, Need: advice.Act, Text: c.Text,
			Ways: []advice.Way{{Text: refusals.Any(c.Type).Do}}})
	}
	return out
}
