package door

import (
	"log/slog"
	"slices"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/internal/limits"
)

// few is how many connections an ordinary caller opens at once. Up to there, no address counts as
// having more than another.
const few = 8

// room holds connections within a limit for all, and one for each address.
type room struct {
	all, each *limits.Limit
	// keepsBusy turns a new connection away rather than cut a call off.
	keepsBusy bool
	log       *slog.Logger

	conns  []*conn // the oldest first
	from   map[string]int64
	warned time.Time
}

// enter takes c in, and closes another connection if the room is full.
func (r *room) enter(c *conn) error {
	among, full := c.source, r.each.Check(r.from[c.source]+1)
	if full == nil {
		among, full = "", r.all.Check(int64(len(r.conns))+1)
	}
	if full != nil {
		out := r.leastNeeded(among)
		if out == nil {
			r.warn(c.source, full)
			return full
		}
		r.warn(out.source, full)
		r.leave(out)
		out.Conn.Close()
	}
	if r.from == nil {
		r.from = map[string]int64{}
	}
	r.conns = append(r.conns, c)
	r.from[c.source]++
	return nil
}

// leastNeeded chooses among the connections of a source, or with "" of all: by the address that
// has most, then a silent one, then the oldest.
func (r *room) leastNeeded(source string) (out *conn) {
	var highest int64
	for _, c := range r.conns {
		busy := c.busy.Load()
		if source != "" && c.source != source || busy && r.keepsBusy {
			continue
		}
		rank := 2 * max(r.from[c.source], few)
		if !busy {
			rank++
		}
		if rank > highest {
			out, highest = c, rank
		}
	}
	return out
}

func (r *room) leave(c *conn) {
	if i := slices.Index(r.conns, c); i >= 0 {
		r.conns = slices.Delete(r.conns, i, i+1)
		if r.from[c.source]--; r.from[c.source] == 0 {
			delete(r.from, c.source)
		}
	}
}

// warn writes a line a minute, so that connections cannot fill the disk either.
func (r *room) warn(source string, why error) {
	if time.Since(r.warned) >= time.Minute {
		r.warned = time.Now()
		r.log.Warn("the agent's port has too many connections, and some are closed", "from", source, "why", why)
	}
}
