package report

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"golang.org/x/term"
)

func (p Printer) Route(route []pivot.RouteEntry, v *driver.View) error {
	step := 0
	named := func(s pivot.Step) pivot.Step {
		if v.State.Member(s.ID) == nil {
			s.ID = 0 // a learner that is still to be registered: etcd gives it its ID
		}
		return s
	}
	for _, e := range route {
		switch s := e.Decision.Step; {
		case s != nil && s.Kind == pivot.Done && step == 0:
			p.Printf("nothing to do: %s\n", s.Why)
			return nil
		case s != nil && s.Kind == pivot.Done:
			p.Printf("     done: %s\n", s.Why)
			return nil
		case s != nil:
			step++
			p.Printf("%3d. %s\n%s\n", step, named(*s), Wrap(s.Why, 5))
		case e.Settled:
			for _, r := range e.Decision.Refusals {
				p.Printf("     %s\n", OneLine(r.String()))
			}
		default:
			return &driver.RefusedError{Refusals: e.Decision.Refusals}
		}
	}
	return errors.New("the route does not end; please report this, with the output of `bootstrap status -o json`")
}

// tellEvery is the longest silence during a wait or a long step.
const tellEvery = 2 * time.Second

// Steps prints what a driver does: one line for each step, and the progress of learners, as bars
// on a terminal and as lines elsewhere. It prints in a goroutine of its own, so that a slow
// terminal does not delay the steps.
type Steps struct {
	out   io.Writer
	bars  *bars // nil: no terminal
	now   func() time.Time
	notes chan note
	done  chan struct{}

	// Only the printing goroutine uses these:
	start, said time.Time // said: when the last line was printed
	step        string    // under way; empty: none
	since       time.Time
	eta         map[string]sample
}

// note is the part of an event that is printed.
type note struct {
	driver.Event
	at       time.Time
	learners []catchUp
	looked   bool // learners are known
}

type sample struct {
	at   time.Time
	have uint64
}

func NewSteps(out io.Writer, now func() time.Time) *Steps {
	p := &Steps{out: out, now: now, notes: make(chan note, 1024), done: make(chan struct{}), eta: map[string]sample{},
		start: now()}
	p.said = p.start
	if f, ok := out.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		p.bars = &bars{raw: out}
		p.out = p.bars // lines go above the bars
	}
	return p
}

func (p *Steps) Event(e driver.Event) { p.notes <- p.note(e) }

// note copies what is needed, because the observation belongs to the driver.
func (p *Steps) note(e driver.Event) note {
	n := note{Event: e, at: p.now(), looked: e.View != nil}
	if e.View != nil {
		n.learners = catchUps(e.View)
	}
	n.View = nil
	return n
}

func (p *Steps) Run() {
	defer close(p.done)
	t := time.NewTicker(tellEvery / 4)
	defer t.Stop()
	for {
		select {
		case n, ok := <-p.notes:
			if !ok {
				if p.bars != nil {
					p.bars.end()
				}
				return
			}
			p.print(n)
		case <-t.C:
			p.heard(p.now())
		}
	}
}

// Close waits until everything is printed.
func (p *Steps) Close() {
	close(p.notes)
	<-p.done
}

func (p *Steps) print(n note) {
	switch n.Kind {
	case driver.EventStep:
		p.step, p.since = n.Step.String(), n.at
	case driver.EventDone:
		p.step = ""
		if n.Step.Kind != pivot.Done {
			p.line(n.at, "%s: %s (%.2f s)", n.Step, n.Step.Why, n.Took.Seconds())
		}
	case driver.EventFailed:
		p.step = ""
		p.line(n.at, "%s failed, and is decided anew: %v", n.Step, n.Err)
	case driver.EventWait:
		for _, r := range n.Refusals {
			p.line(n.at, "%s", r)
		}
	}
	if n.looked {
		p.progress(n)
	}
}

func (p *Steps) line(at time.Time, format string, args ...any) {
	p.said = at
	fmt.Fprintf(p.out, "%7.2f s  %s\n", at.Sub(p.start).Seconds(), OneLine(fmt.Sprintf(format, args...)))
}

// heard names the step under way after a long silence.
func (p *Steps) heard(at time.Time) {
	if p.step != "" && at.Sub(p.said) >= tellEvery {
		p.line(at, "%s: under way for %.0f s", p.step, at.Sub(p.since).Seconds())
	}
}

type catchUp struct {
	node       string
	have, want uint64 // log entries applied, of the leader's
}

func catchUps(v *driver.View) []catchUp {
	_, leader := v.SlotOfMember(v.Leader)
	if leader == nil || leader.Etcd == nil {
		return nil
	}
	var out []catchUp
	for _, m := range v.State.Learners() {
		c := catchUp{node: OneLine(m.Node), want: leader.Etcd.Index}
		if n := v.Node(m.Node); n != nil && n.Obs != nil {
			if sl := n.Obs.SlotOf(slotOf(m)); sl != nil && sl.Etcd != nil {
				c.have = min(sl.Etcd.Applied, c.want)
			}
		}
		out = append(out, c)
	}
	return out
}

// progress shows how far the learners are.
func (p *Steps) progress(n note) {
	if p.bars != nil {
		p.bars.show(n.learners)
		return
	}
	due := n.Kind == driver.EventSync && n.at.Sub(p.said) >= tellEvery
	for _, c := range n.learners {
		if _, ok := p.eta[c.node]; !ok {
			p.eta[c.node] = sample{n.at, c.have}
		}
		if due {
			left := p.left(c, n.at)
			if slices.ContainsFunc(n.Refusals, func(r pivot.Refusal) bool {
				return r.Name == "DiskFull" && r.Node == c.node
			}) {
				left = ", its disk is full"
			}
			p.line(n.at, "learner on %s holds %d of %d entries (%d %%)%s", c.node, c.have, c.want,
				percent(c.have, c.want), left)
		}
	}
	if due && len(n.learners) == 0 {
		p.line(n.at, "still waiting")
	}
}

func percent(have, want uint64) uint64 {
	if want == 0 {
		return 0
	}
	return have * 100 / want
}

// left estimates the time until a learner has all entries.
func (p *Steps) left(c catchUp, at time.Time) string {
	first := p.eta[c.node]
	took := at.Sub(first.at)
	switch {
	case c.have >= c.want:
		return ""
	case c.have == 0:
		return ", receiving the database"
	case c.have <= first.have || took <= 0:
		return ""
	}
	per := float64(took) / float64(c.have-first.have)
	return fmt.Sprintf(", about %s left", time.Duration(per*float64(c.want-c.have)).Round(time.Second))
}
