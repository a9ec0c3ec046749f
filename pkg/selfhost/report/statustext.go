package report

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

func (r *Status) Text() string {
	var b strings.Builder
	target := string(r.Target)
	if target == "" {
		target = "unknown"
	}
	fmt.Fprintf(&b, "%s\n", Wrap(fmt.Sprintf("%s; %s; epoch %d, cluster %s; wanted: %s on %s", r.Quorum.Text,
		r.leaderText(),
		r.Epoch.Number, ID(r.Epoch.ClusterID), target, strings.Join(r.Wanted, ", ")), 0))
	r.memberTable(&b)
	r.nodeTable(&b)
	b.WriteString("\n")
	for _, c := range r.worstFirst() {
		fmt.Fprintf(&b, "%-17s %-8s%s\n", c.Type, c.Status, strings.TrimLeft(Wrap(OneLine(c.Text), 26), " "))
	}
	if c := r.Certificate; c != nil {
		fmt.Fprintf(&b, "\n%s\n", Wrap(fmt.Sprintf("first certificate to expire: %s of %s, on %s (%d days)",
			c.Name, c.Node, c.NotAfter.Format(time.DateOnly), int(c.NotAfter.Sub(r.Time).Hours()/24)), 0))
	}
	return text.Lines(b.String() + "\n" + r.NextText())
}

func (r *Status) leaderText() string {
	for _, m := range r.Members {
		if m.Leader {
			return "leader " + place(m, func(s string) string { return s })
		}
	}
	return "no leader known"
}

func (r *Status) memberTable(b *strings.Builder) {
	if r.ListFrom != "" && r.Quorum.held() {
		fmt.Fprintf(b, "\nthis is the list as %s knows it", text.Plain(r.ListFrom))
	} else if r.ListFrom != "" {
		fmt.Fprintf(b, "\nno leader answers; this is the list as %s last knew it", text.Plain(r.ListFrom))
	}
	name := r.shortNames()
	row := "%-16s " + column(15, r.Members, func(m Member) string { return place(m, name) }) +
		" %-7s %-9s %5s %9s %6s %6s\n"
	fmt.Fprintf(b, "\n"+row, "MEMBER", "ON", "ROLE", "HEALTH", "TERM", "INDEX", "LAG", "DB")
	for _, m := range r.Members {
		role := m.Role
		if m.Leader {
			role = "leader"
		}
		term, index, lag, db := "-", "-", "-", "-"
		if m.Term != 0 {
			term, index = figure(m.Term, 5), figure(m.Index, 9)
		}
		if m.LagKnown {
			lag = figure(m.Lag, 6)
		}
		if m.DBSize != 0 {
			db = Bytes(m.DBSize)
		}
		Printer{b}.Sayf(row, m.ID, place(m, name), role, m.Health, term, index, lag, db)
	}
	if len(r.Members) == 0 {
		b.WriteString("(none could be read)\n")
	}
}

// place is the node's name, with /seed for a seed.
func place(m Member, name func(string) string) string {
	switch {
	case m.Node == "":
		return strings.TrimPrefix(m.URL, "https://")
	case m.Slot == wire.SlotSeed:
		return name(m.Node) + "/seed"
	}
	return name(m.Node)
}

func (r *Status) shortNames() func(string) string {
	return withoutDomain(r.Nodes, func(n Node) string { return n.Name })
}

// figure is n in at most width columns, rounded if it is longer.
func figure(n uint64, width int) string {
	if s := strconv.FormatUint(n, 10); len(s) <= width {
		return s
	}
	return fmt.Sprintf("%.*e", max(0, width-6), float64(n))
}

func (r *Status) nodeTable(b *strings.Builder) {
	name := r.shortNames()
	row := column(15, r.Nodes, func(n Node) string { return name(n.Name) }) + " %-15s %-7s %-12s %-12s %-s\n"
	fmt.Fprintf(b, "\n"+row, "NODE", "ADDRESS", "AGENT", "SEED", "MEMBER", "PROXY")
	for _, n := range r.Nodes {
		line := fmt.Sprintf(row, name(n.Name), shortAddress(n.Address), n.Agent, cut(n.Seed, 12), cut(n.Member, 12),
			cut(n.Proxy, 14))
		b.WriteString(text.Plain(strings.TrimRight(line, " \n")) + "\n")
		if n.Driver != "" {
			fmt.Fprintf(b, "%s\n", Wrap("driven by "+n.Driver, 16))
		}
	}
}

// shortAddress keeps both ends of an IPv6 address: those of one network differ at the end.
func shortAddress(a string) string {
	if len(a) > 15 {
		return a[:8] + "…" + a[len(a)-6:]
	}
	return a
}

func ID(id wire.ID) string {
	if id == 0 {
		return "unknown"
	}
	return id.String()
}
