package demo

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// teller prints for people. On a terminal the last line says what is under way and for how
// long, and renews itself; elsewhere there are finished lines only.
type teller struct {
	out   io.Writer
	width func() int // of the terminal; nil: there is none

	mu    sync.Mutex
	since time.Time // when the chapter began
	doing string
	began time.Time // when that began
	end   chan struct{}
}

// A line that renews itself appears for what takes longer than renewAfter.
const (
	renewAfter = time.Second
	renewEvery = 250 * time.Millisecond
)

func newTeller(out io.Writer) *teller {
	t := &teller{out: out, since: time.Now(), end: make(chan struct{})}
	if f, ok := out.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		t.width = func() int {
			if w, _, err := term.GetSize(int(f.Fd())); err == nil && w > 0 {
				return w
			}
			return 80
		}
		go t.renew()
	}
	return t
}

func (t *teller) renew() {
	for {
		select {
		case <-t.end:
			return
		case <-time.After(renewEvery):
		}
		t.mu.Lock()
		if took := time.Since(t.began); t.doing != "" && took > renewAfter {
			line := []rune(fmt.Sprintf("%7.1f s  %s …", took.Seconds(), t.doing))
			fmt.Fprintf(t.out, "\r%s\x1b[K", string(line[:min(len(line), t.width()-1)]))
		}
		t.mu.Unlock()
	}
}

// say prints a line, and what was under way is over.
func (t *teller) say(format string, a ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.doing = ""
	if t.width != nil {
		fmt.Fprint(t.out, "\r\x1b[K")
	}
	fmt.Fprintf(text.Writer{To: t.out}, format+"\n", a...)
}

// chapter begins one: a title, and times count from now on.
func (t *teller) chapter(name, what string) {
	t.say("\n%s: %s", name, what)
	t.since = time.Now()
}

// note prints a line that belongs to no moment.
func (t *teller) note(format string, a ...any) { t.say("%11s%s", "", fmt.Sprintf(format, a...)) }

// step prints a line with the time since the chapter began.
func (t *teller) step(format string, a ...any) { t.at(time.Now(), format, a...) }

func (t *teller) at(when time.Time, format string, a ...any) {
	t.say("%7.1f s  %s", when.Sub(t.since).Seconds(), fmt.Sprintf(format, a...))
}

// wait says what is under way from now on.
func (t *teller) wait(format string, a ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if what := strings.TrimSuffix(text.Plain(fmt.Sprintf(format, a...)), "."); what != t.doing {
		t.doing, t.began = what, time.Now()
	}
}

// close takes the line that renews itself away.
func (t *teller) close() {
	close(t.end)
	if t.width != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		fmt.Fprint(t.out, "\r\x1b[K")
	}
}

// act is what one or more steps in a row do, as a person would say it. In its words %s are
// the nodes; many is for more than one of them.
type act struct {
	kinds     []pivot.Kind
	one, many string
}

var acts = []act{
	{[]pivot.Kind{pivot.TakeGrant, pivot.WriteSpec}, "The agents let one driver make changes: this demo.", ""},
	{[]pivot.Kind{pivot.RegisterLearner}, "A new member joins on %s. It has no vote yet.",
		"New members join on %s. They have no vote yet."},
	{[]pivot.Kind{pivot.StartMember, pivot.RestartLateMember}, "The member on %s starts and copies the data.",
		"The members on %s start and copy the data."},
	{[]pivot.Kind{pivot.PromoteLearner}, "The member on %s has all data, so it gets a vote.",
		"The members on %s have all data, so they get a vote."},
	{[]pivot.Kind{pivot.ProveHashes, pivot.RouteProxies},
		"All members hold the same data, so the proxies send clients to them.", ""},
	{[]pivot.Kind{pivot.MoveLeader}, "The member on %s becomes the leader, because the seed must go.", ""},
	{[]pivot.Kind{pivot.WriteTombstone, pivot.StopMember, pivot.RemoveMember, pivot.FinishTombstone},
		"The seed stops and leaves. The members have a majority without it.", ""},
	{[]pivot.Kind{pivot.RetireDirectory}, "The seed's data moves to the attic, the folder for retired data.", ""},
}

// actOf is nil for a step that has no words here.
func actOf(k pivot.Kind) *act {
	i := slices.IndexFunc(acts, func(a act) bool { return slices.Contains(a.kinds, k) })
	if i < 0 {
		return nil
	}
	return &acts[i]
}

func (a *act) say(nodes ...string) string {
	words := a.one
	if len(nodes) > 1 && a.many != "" {
		words = a.many
	}
	return strings.ReplaceAll(words, "%s", and(nodes))
}

// steps tells the steps of a pivot: those in a row that do the same thing become one line.
type steps struct {
	*teller
	act   *act
	nodes []string
	last  time.Time
	said  string // so far; a proof that is repeated is told once
}

// begin says what is under way.
func (s *steps) begin(step pivot.Step) {
	a := actOf(step.Kind)
	if a == nil || a != s.act {
		s.flush()
	}
	if a != nil {
		s.wait("%s", a.say(step.Node))
	}
}

func (s *steps) done(step pivot.Step, at time.Time) {
	if step.Kind == pivot.Done {
		return
	}
	switch s.act = actOf(step.Kind); {
	case s.act == nil:
		s.at(at, "%s: %s.", step, step.Why)
	case step.Node != "" && !slices.Contains(s.nodes, step.Node):
		s.nodes = append(s.nodes, step.Node)
	}
	s.last = at
}

// flush prints the line of the steps so far.
func (s *steps) flush() {
	if s.act != nil {
		if words := s.act.say(s.nodes...); !strings.Contains(s.said, words) {
			s.said += words
			s.at(s.last, "%s", words)
		}
	}
	s.act, s.nodes = nil, nil
}

// and lists names as a sentence does: "a, b and c".
func and(names []string) string {
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}

// count is a number with its noun.
func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
