package report

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// Recoveries is `recover report -o json`.
type Recoveries struct {
	V        int                   `json:"v"`
	Reports  []wire.RecoveryReport `json:"reports"`
	Problems []string              `json:"problems,omitempty"`
	Silent   []Silent              `json:"silent,omitempty"`
	// Since lists writes that nodes of the old epoch accepted after the recovery had begun. They
	// are only in the attics of these nodes.
	Since []Accepted `json:"acceptedSince"`
}

type Accepted struct {
	Node string `json:"node"`
	wire.AtticWrites
}

// ReadRecoveries asks all nodes for their reports, and keeps the newest version of each.
func ReadRecoveries(ctx context.Context, d *driver.Driver) (r Recoveries, err error) {
	got, err := d.Reports(ctx)
	if err != nil {
		return r, err
	}
	r = Recoveries{V: wire.V, Reports: []wire.RecoveryReport{}}
	answered := false
	for _, n := range got {
		if n.Reply == nil {
			r.Silent = append(r.Silent, SilentAt(n.Ref, n.Err))
			continue
		}
		answered = true
		for _, p := range n.Reply.Problems {
			r.Problems = append(r.Problems, n.Reply.Node+": "+p)
		}
		for _, x := range n.Reply.Reports {
			i := slices.IndexFunc(r.Reports, func(o wire.RecoveryReport) bool { return o.ID == x.ID })
			switch {
			case i < 0:
				r.Reports = append(r.Reports, x)
			case len(x.Steps) > len(r.Reports[i].Steps) || r.Reports[i].Ended.IsZero() && !x.Ended.IsZero():
				r.Reports[i] = x
			}
		}
	}
	if !answered {
		return r, NoAnswer(r.Silent)
	}
	slices.SortFunc(r.Reports, func(x, y wire.RecoveryReport) int { return strings.Compare(y.ID, x.ID) })
	return r, nil
}

// AcceptedSince finds what only the attics have since the newest of these recoveries.
func AcceptedSince(ctx context.Context, d *driver.Driver, reports []wire.RecoveryReport) ([]Accepted, error) {
	out := []Accepted{}
	i := slices.IndexFunc(reports, func(r wire.RecoveryReport) bool {
		return r.Build != nil && r.Build.OldClusterID != 0 && r.Build.Last > 0
	})
	if i < 0 {
		return out, nil
	}
	attics, err := d.AtticsSince(ctx, reports[i].Build.OldClusterID, reports[i].Build.Last)
	for _, k := range attics {
		if k.Attic == nil {
			continue
		}
		for _, e := range k.Attic.Entries {
			if e.Since != nil {
				out = append(out, Accepted{k.Ref.Name, *e.Since})
			}
		}
	}
	return out, err
}

func (p Printer) printSince(all []Accepted) {
	for _, s := range all {
		p.Printf("\n%s\n", Wrap(fmt.Sprintf("%s has entries %d to %d, which the recovery went on without; only its "+
			"attic has them", s.Node, s.Above+1, s.Last), 0))
		if s.Error != "" {
			p.Printf("%s\n", Wrap(s.Error, 2))
		}
		for _, name := range s.Names {
			p.Printf("  %s\n", Key(name))
		}
		if more := s.Keys - len(s.Names); more > 0 {
			p.Printf("  and %d more keys\n", more)
		}
		p.Sayf("all of it, on %s:\n  bootstrap datadir writes %s --above %d\n", s.Node, text.Word(s.Dir), s.Above)
	}
}

func (p Printer) Recoveries(r Recoveries, whole bool) {
	switch {
	case whole:
		for _, x := range r.Reports {
			p.Printf("%s", driver.ReportText(x))
		}
	case len(r.Reports) == 0:
		p.Printf("no recovery is on record\n")
	default:
		const row = "%-30s %-9s %5s %9s  %s\n"
		p.Printf(row, "ID", "BY", "EPOCH", "SECONDS", "OUTCOME")
		for _, x := range r.Reports {
			by, epoch, took := "person", "-", "-"
			if x.Automatic {
				by = "agents"
			}
			if x.Build != nil {
				epoch = fmt.Sprint(x.Build.Epoch.Number)
			}
			if !x.Ended.IsZero() {
				took = fmt.Sprintf("%.1f", x.Ended.Sub(x.Began).Seconds())
			} else if time.Since(x.Began) > time.Hour {
				x.Outcome = "cut short"
			}
			p.Sayf(row, x.ID, by, epoch, took, OneLine(x.Outcome))
		}
	}
	p.printSince(r.Since)
	for _, why := range r.Problems {
		p.Printf("%s\n", Wrap(why, 0))
	}
	p.Silent(r.Silent)
}

func (p Printer) Silent(silent []Silent) {
	for _, s := range silent {
		p.Printf("%s\n", Wrap(fmt.Sprintf("silent: %s at %s: %s", s.Node, s.Address, s.Why), 0))
	}
}
