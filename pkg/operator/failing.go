package operator

import (
	"sync"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
)

// stuckAfter is how long a step may fail before a person is told. etcd itself refuses changes for five seconds
// after a member has connected.
const stuckAfter = 20 * time.Second

// failing is a step that fails again and again, across runs. It is safe for concurrent use.
type failing struct {
	mu          sync.Mutex
	step        pivot.Kind
	text        string
	first, last time.Time
}

// note takes an event of a run.
func (f *failing) note(ev driver.Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch kind := ev.Step.Kind; {
	case ev.Kind == driver.EventFailed:
		if f.step != kind {
			f.step, f.first = kind, ev.Time
		}
		f.text, f.last = ev.Step.String()+" fails again and again: "+ev.Err.Error(), ev.Time
	case ev.Kind == driver.EventDone && (kind == f.step || !prepares(kind)):
		f.step = ""
	}
}

// stuck is the failure in words once it has lasted, and empty before.
func (f *failing) stuck() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.step == "" || f.last.Sub(f.first) < stuckAfter {
		return ""
	}
	return f.text
}
