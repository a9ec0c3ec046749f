package local

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/datadir"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// classDeadline bounds one reading of a stopped directory, in a child process.
const classDeadline = 30 * time.Second

// How long a look waits for a stopped directory to be read. A failed reading is not used again, so a look
// learns of a lasting failure only if it waits for the next one to fail too.
const (
	readWait   = 30 * time.Millisecond
	rereadWait = 500 * time.Millisecond
)

// Classes remembers what a stopped directory was, for as long as no file in
// it changed in name, size or time: nobody but the holder of its lock writes
// there. A reading that takes longer than a look goes on behind it.
type Classes struct {
	id  wire.Identity
	exe string

	mu    sync.Mutex
	slots map[wire.Slot]*classRead
}

type classRead struct {
	key  string
	done chan struct{}
	info datadir.Info
	err  error
}

// NewClasses has directories read by child processes of exe, the bootstrap binary.
func NewClasses(id wire.Identity, exe string) *Classes {
	return &Classes{id: id, exe: exe, slots: map[wire.Slot]*classRead{}}
}

// Get classifies the slot's directory; an error is unknown (I10).
func (c *Classes) Get(ctx context.Context, slot wire.Slot) (datadir.Info, error) {
	key, err := datadir.Fingerprint(c.id.SlotDir(slot))
	if err != nil {
		return datadir.Info{}, err
	}
	c.mu.Lock()
	r := c.slots[slot]
	if r == nil || r.key != key || r.stale() {
		r = &classRead{key: key, done: make(chan struct{})}
		c.slots[slot] = r
		go c.read(slot, r)
	}
	c.mu.Unlock()
	select {
	case <-r.done:
		return r.info, r.err
	case <-ctx.Done():
		return datadir.Info{}, fmt.Errorf("%s is still being read", c.id.SlotDir(slot))
	}
}

// Glance is Get for a look, which cannot wait long. reading says that the reading goes on in the background.
func (c *Classes) Glance(ctx context.Context, slot wire.Slot) (info datadir.Info, reading bool, err error) {
	wait := readWait
	c.mu.Lock()
	if r := c.slots[slot]; r != nil && r.stale() && r.err != nil {
		wait = rereadWait
	}
	c.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	info, err = c.Get(ctx, slot)
	return info, err != nil && ctx.Err() != nil, err
}

// stale readings are not used again: failed ones, and those that met a process.
func (r *classRead) stale() bool {
	select {
	case <-r.done:
		return r.err != nil || r.info.Class == wire.ClassRunning
	default:
		return false
	}
}

func (c *Classes) read(slot wire.Slot, r *classRead) {
	defer close(r.done)
	ctx, cancel := context.WithTimeout(context.Background(), classDeadline)
	defer cancel()
	r.info, r.err = datadir.Classify(ctx, c.exe, c.id, slot)
}
