package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot/advice"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/agentclient"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Recovery is `recover -o json`.
type Recovery struct {
	V          int         `json:"v"`
	Time       time.Time   `json:"time"`
	Epoch      uint64      `json:"epoch"`
	Quorum     string      `json:"quorum"` // Held, Unknown or Lost
	Serving    bool        `json:"serving"`
	Conflict   string      `json:"conflict,omitempty"` // of which clusters the epoch is, where it is of two
	Lists      []List      `json:"lists"`
	Missing    []string    `json:"missing"`
	Nodes      []LossNode  `json:"nodes"`
	Candidates []Candidate `json:"candidates"`
	Next       string      `json:"next"`
	// ArchiveLoss is what the archive lacks, if it is the source.
	ArchiveLoss *driver.ArchiveLoss `json:"archiveLoss,omitempty"`
	// ArchiveLeftOut says why the cluster's archive was not used.
	ArchiveLeftOut *wire.Refusal `json:"archiveLeftOut,omitempty"`
	// Advice is what a person does now.
	Advice []advice.Advice `json:"advice,omitempty"`
}

type List struct {
	From   string   `json:"from"`
	Voters []string `json:"voters"`
	Quorum string   `json:"quorum"`
	Why    string   `json:"why"`
}

type LossNode struct {
	Node     string              `json:"node"`
	Address  string              `json:"address"`
	Silent   string              `json:"silent,omitempty"`
	Declared bool                `json:"declaredLost"`
	Evidence *wire.EvidenceReply `json:"evidence,omitempty"`
}

type Candidate struct {
	Where     string `json:"where"`
	Member    string `json:"member"`
	Epoch     uint64 `json:"epoch"`
	LastTerm  uint64 `json:"lastTerm"`
	LastIndex uint64 `json:"lastIndex"`
	Revision  int64  `json:"revision"`
	Loses     string `json:"loses,omitempty"`
	AtLeast   uint64 `json:"losesAtLeast"`
	Not       string `json:"not,omitempty"`
	// Condition names alarms and authentication in the data. Needs says why a build would refuse
	// it, and which flag allows it.
	Condition string   `json:"condition,omitempty"`
	Needs     []string `json:"needs,omitempty"`
}

func NewRecovery(v *driver.LossView) Recovery {
	r := Recovery{V: wire.V, Time: v.At, Epoch: v.Verdict.Epoch, Quorum: v.Verdict.Quorum.String(),
		Serving: v.Verdict.Serving, Conflict: v.Verdict.Conflict,
		Lists: []List{}, Missing: append([]string{}, v.Verdict.Missing...), Nodes: []LossNode{},
		Candidates: []Candidate{}, Next: v.Decision.String(), ArchiveLoss: v.ArchiveLoss(), ArchiveLeftOut: v.LeftOut()}
	for _, c := range v.Verdict.Configs {
		l := List{From: c.From, Quorum: c.Quorum.String(), Why: c.Words}
		for _, id := range c.Voters {
			l.Voters = append(l.Voters, id.String())
		}
		r.Lists = append(r.Lists, l)
	}
	for i, n := range v.Nodes {
		row := LossNode{Node: n.Ref.Name, Address: n.Ref.Address, Evidence: n.Evidence,
			Declared: v.Recovery.Nodes[i].Declared}
		if n.Evidence == nil {
			row.Silent = agentclient.Why(n.Err)
		}
		r.Nodes = append(r.Nodes, row)
	}
	for _, c := range v.Candidates {
		row := Candidate{Where: whereOf(c.Copy), Member: c.ID.String(), Epoch: c.Epoch, LastTerm: c.Last.Term,
			LastIndex: c.Last.Index, Revision: c.Revision, Not: c.Not, AtLeast: c.AtLeast}
		row.Condition = conditionText(v, &c.Copy)
		if c.Not == "" {
			row.Loses = c.Loss()
			for _, r := range v.Unmet(&c.Copy) {
				row.Needs = append(row.Needs, r.Found+". Needed: "+r.Want)
			}
		}
		r.Candidates = append(r.Candidates, row)
	}
	return r
}

func whereOf(c pivot.Copy) string {
	if c.Path != "" {
		return c.Node + " " + c.Path
	}
	if c.Attic != "" {
		return c.Node + " attic " + c.Attic
	}
	return c.Node + "/" + string(c.Slot)
}

var quorumWords = map[pivot.Quorum]string{
	pivot.QuorumHeld:    "held: the data of a majority is there, and nothing is lost",
	pivot.QuorumUnknown: "not known: no majority serves, and none is proved lost",
	pivot.QuorumLost:    "LOST: a majority's data is gone, damaged or declared lost",
}

func PlanText(f Asked, v *driver.LossView, r Recovery) string {
	var b strings.Builder
	say := func(indent int, format string, args ...any) {
		b.WriteString(Wrap(fmt.Sprintf(format, args...), indent) + "\n")
	}
	verdict := quorumWords[v.Verdict.Quorum]
	led, _ := v.Recovery.Led(v.Verdict)
	switch {
	case v.Verdict.Serving:
		verdict = "held: a majority serves"
	case led != "" && v.Verdict.Quorum == pivot.QuorumUnknown:
		verdict = "not known: too few agents answer"
	}
	if v.Verdict.Conflict != "" {
		say(0, "EpochConflict: %s. Neither side serves. Choose the side that goes on; what the other accepted is lost",
			v.Verdict.Conflict)
	} else {
		say(0, "quorum of epoch %d is %s", r.Epoch, verdict)
	}
	switch since := leaderSeen(v); {
	case v.Verdict.Serving:
	case led != "":
		say(0, "writes may go on: %s has a leader, which only a majority elects, or had one until seconds ago", led)
	case !since.IsZero():
		say(0, "writes stopped some %s ago: the last leader was seen %s", agoText(v.At.Sub(since)),
			since.UTC().Format(time.RFC3339))
	}
	for _, l := range r.Lists {
		voters := "voters"
		if len(l.Voters) == 1 {
			voters = "voter"
		}
		say(2, "%d %s, %s: %s", len(l.Voters), voters, listFrom(l.From), l.Why)
	}
	b.WriteString("\n" + lossTable(v))
	done := v.Decision.Step != nil && v.Decision.Step.Kind == pivot.Done
	if len(r.Candidates) > 0 && (!done || f.From != "") {
		b.WriteString("\ncopies, best first\n" + copiesText(v, r))
	}
	b.WriteString("\n" + nextText(f, v))
	return b.String()
}

// leaderSeen is when any member last had a leader, zero if that is not known.
func leaderSeen(v *driver.LossView) (last time.Time) {
	for _, n := range v.Nodes {
		if n.Evidence == nil {
			continue
		}
		for _, sl := range n.Evidence.Slots {
			if sl.Record != nil && sl.Record.LeaderContact.After(last) {
				last = sl.Record.LeaderContact
			}
		}
	}
	return last
}

// agoText gives a time in days, hours, minutes or seconds.
func agoText(d time.Duration) string {
	for _, u := range []struct {
		of   time.Duration
		name string
	}{{24 * time.Hour, "days"}, {time.Hour, "hours"}, {time.Minute, "minutes"}} {
		if d >= 2*u.of {
			return fmt.Sprintf("%d %s", d/u.of, u.name)
		}
	}
	return fmt.Sprintf("%d seconds", max(0, d)/time.Second)
}

func listFrom(from string) string {
	if strings.HasPrefix(from, "no list") {
		return from
	}
	return "by the list of " + strings.NewReplacer("/member, applied", "", "/seed, applied", "'s seed").Replace(from)
}

// copiesText describes each copy, and what would be lost by going on from it.
func copiesText(v *driver.LossView, r Recovery) string {
	var b strings.Builder
	for i, c := range r.Candidates {
		if c.Not != "" && v.Candidates[i].Attic != "" && v.Chosen != nil {
			continue // -o json has them all
		}
		what := fmt.Sprintf("%s, log to %d/%d", c.Where, c.LastTerm, c.LastIndex)
		if v.Candidates[i].ID == 0 {
			what = fmt.Sprintf("%s, ends at entry %d/%d", c.Where, c.LastTerm, c.LastIndex)
		}
		if by := v.Candidates[i].CompletedBy(); by != "" {
			what = fmt.Sprintf("%s, log to %s, and from %s to %d/%d", c.Where, v.Candidates[i].Own, by, c.LastTerm,
				c.LastIndex)
		}
		number, loses := fmt.Sprintf("%3d. ", i+1), "loses "+c.Loses
		if c.Not != "" {
			number, loses = "  -  ", "cannot be used: "+c.Not
		}
		what = fmt.Sprintf("%s, revision %d", what, c.Revision)
		if c.Condition != "" {
			what += ", " + c.Condition
		}
		b.WriteString(number + strings.TrimLeft(Wrap(what, 5), " ") + "\n" + Wrap(loses, 5) + "\n")
	}
	return b.String()
}

// lossTable has one line for each data directory.
func lossTable(v *driver.LossView) string {
	var b strings.Builder
	short := withoutDomain(v.Nodes, func(n driver.LossNode) string { return n.Ref.Name })
	first := column(12, v.Nodes, func(n driver.LossNode) string { return short(n.Ref.Name) })
	row := first + " %-7s %-9s %-12s %-13s %s\n"
	fmt.Fprintf(&b, row, "NODE", "SLOT", "FOUND", "LOG ENDS", "REVISION", "LAST LEADER")
	for i, n := range v.Nodes {
		name := short(n.Ref.Name)
		if n.Evidence == nil {
			what := "silent"
			if v.Recovery.Nodes[i].Declared {
				what = "declared lost"
			}
			head := fmt.Sprintf(first+" ", name)
			b.WriteString(head + strings.TrimLeft(Wrap(what+": "+agentclient.Why(n.Err), len(head)), " ") + "\n")
			continue
		}
		for _, sl := range n.Evidence.Slots {
			if sl.Class == wire.ClassAbsent && sl.Assigned == 0 {
				continue
			}
			ends, rev, seen := "-", "-", "-"
			if d := sl.Directory; d != nil && d.LastEntry.Index > 0 {
				ends, rev = d.LastEntry.String(), fmt.Sprint(d.Revision)
			}
			if sl.Record != nil && !sl.Record.LeaderContact.IsZero() {
				seen = sl.Record.LeaderContact.UTC().Format(time.RFC3339)
			}
			fmt.Fprintf(&b, row, name, sl.Slot, foundText(sl), ends, rev, seen)
		}
	}
	return b.String()
}

func foundText(sl wire.SlotEvidence) string {
	switch {
	case sl.Gone:
		return "gone"
	case sl.Unusable:
		return "damaged"
	case sl.Serving && sl.Leader != 0:
		return "serves"
	case sl.Class == wire.ClassUnknown:
		return "unknown"
	case sl.Running:
		return "no leader"
	}
	return string(sl.Class)
}

// conditionText names alarms and authentication in the data of a copy.
func conditionText(v *driver.LossView, c *pivot.Copy) string {
	data := v.DataOf(c)
	if data == nil {
		return ""
	}
	var out []string
	for _, a := range data.Alarms {
		if text := "alarm " + a.Type; !slices.Contains(out, text) {
			out = append(out, text)
		}
	}
	if data.Auth {
		out = append(out, "auth on")
	}
	return strings.Join(out, ", ")
}
