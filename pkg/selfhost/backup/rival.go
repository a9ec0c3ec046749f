package backup

import (
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/archive"
)

// rivalGone is how long another writer must not have written to be forgotten.
const rivalGone = 2 * time.Minute

// rival is what is known of another machine that writes as this cluster.
type rival struct {
	seen  time.Time         // when it wrote last, as far as was seen
	here  uint64            // the last entry of it in this shipper's own timeline; 0: none
	tails map[string]uint64 // by branch, the last entry in the others
	notes int               // how many objects were set apart in this timeline at the last look
}

// rivals looks whether somebody writes another past as this cluster: here, or in another
// branch of it. Two voters that ship at the same time write the same one.
func (s *Shipper) rivals(ctx context.Context, t archive.Timeline, there []archive.Object, mine []link,
	st *pb.StatusResponse) error {
	left, err := s.setApart(ctx, t, st)
	if left || err != nil {
		return err
	}
	there = slices.DeleteFunc(there, func(o archive.Object) bool {
		return o.Kind != archive.KindSegment || slices.ContainsFunc(mine, func(l link) bool { return l.Key == o.Key })
	})
	if there, err = s.notApart(ctx, t, there); err != nil {
		return err
	}
	for _, o := range slices.Backward(there) {
		if o.Last > st.GetRaftAppliedIndex() {
			continue // the next look tells
		}
		v, err := s.compare(ctx, t, o, st)
		if err != nil {
			return err
		}
		if v == other {
			return s.meets(ctx, t, o, there[len(there)-1].Last, st)
		}
		there = nil // it is the same past's
		break
	}
	s.calm = len(there) == 0
	where, err := s.elsewhere(ctx, t, st)
	if err != nil {
		return err
	}
	if where != "" {
		s.tell(where)
	} else if !s.rival.seen.IsZero() && time.Since(s.rival.seen) > rivalGone {
		s.rival.seen = time.Time{}
		s.note(func(st *State) { st.Rival = "" })
	}
	return nil
}

// notApart are the objects of which it is not settled that they are another past's. One that
// goes on behind a note is told of all the same, until it has seen that.
func (s *Shipper) notApart(ctx context.Context, t archive.Timeline, there []archive.Object) ([]archive.Object, error) {
	if len(there) == 0 || s.rival.notes == 0 {
		return there, nil
	}
	c, err := s.o.Store.Latest(ctx, t)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(there, func(o archive.Object) bool {
		apart := slices.ContainsFunc(c.Apart, func(a archive.Object) bool { return a.Key == o.Key })
		if apart && o.Last > s.rival.here {
			s.rival.here = o.Last
			s.tell(t.String())
		}
		return apart
	}), nil
}

func (s *Shipper) tell(where string) {
	s.rival.seen = time.Now()
	text := "another machine writes as this cluster too, to " + where +
		": one is a copy of the other. Switch off the one that is not wanted; `bootstrap archive list` shows both pasts"
	var before string
	s.note(func(st *State) { before, st.Rival = st.Rival, text })
	if before == "" {
		s.o.Log.Error(text)
	}
}

// elsewhere finds another timeline of this epoch and cluster that has grown since the last look.
func (s *Shipper) elsewhere(ctx context.Context, t archive.Timeline, st *pb.StatusResponse) (string, error) {
	pasts, err := s.o.Store.Pasts(ctx, t.Epoch, t.ClusterID)
	if err != nil {
		return "", err
	}
	where := ""
	for _, p := range pasts {
		if p.Same(t) {
			continue
		}
		last, known := s.rival.tails[p.Branch]
		if !known {
			c, err := s.o.Store.Latest(ctx, p)
			if err != nil {
				return "", err
			}
			head, _ := c.Head()
			s.rival.tails[p.Branch] = head.Last
			continue
		}
		log, err := s.o.Store.LogFrom(ctx, p, last+1)
		if err != nil {
			return "", err
		}
		if len(log) == 0 {
			continue
		}
		newest := log[len(log)-1]
		s.rival.tails[p.Branch] = newest.Last
		if newest.Last <= st.GetRaftAppliedIndex() {
			if v, err := s.compare(ctx, p, newest, st); err != nil || v == same {
				continue // a voter of this cluster
			}
		}
		where = p.String()
	}
	return where, nil
}

// meets is when another past goes on in this shipper's own timeline: two copies went on from
// the same end. One of them leaves for a branch. Of two that write, that is the one whose
// first segment behind the fork has the higher hash, which both see. From one that writes no
// more nobody can expect that, so this one leaves.
func (s *Shipper) meets(ctx context.Context, t archive.Timeline, theirs archive.Object, last uint64,
	st *pb.StatusResponse) error {
	before := s.rival.here
	s.rival.here = last
	s.tell(t.String())
	if before == 0 {
		return nil // whether it still writes is seen next time
	}
	c, err := s.o.Store.Latest(ctx, t)
	if err != nil {
		return err
	}
	from, own, others := meet(append(c.Segments, c.Apart...), s.head.Object, theirs)
	if last <= before || own.Self > others.Self {
		return s.leaves(ctx, t, from, own, st)
	}
	if err := s.o.Store.SetApart(ctx, t, others); err != nil {
		return err
	}
	fulls, err := s.o.Store.FullsFrom(ctx, t, from+1)
	for _, f := range fulls {
		if f.Last > st.GetRaftAppliedIndex() {
			continue // whoever wrote it sets it apart
		}
		if v, err := s.compare(ctx, t, f, st); err != nil {
			return err
		} else if v == other {
			if err := s.o.Store.SetApart(ctx, t, f); err != nil {
				return err
			}
		}
	}
	return err
}

// leaves goes on in a branch; what it wrote behind the entry from, which own begins, stays
// behind.
func (s *Shipper) leaves(ctx context.Context, t archive.Timeline, from uint64, own archive.Object,
	st *pb.StatusResponse) error {
	left := archive.Left{Epoch: t.Epoch, ClusterID: t.ClusterID, Branch: t.Branch, Index: from}
	if err := s.branch(ctx, left, st); err != nil {
		return err
	}
	s.rival.here, s.rival.notes = 0, 0
	return s.leaveBehind(ctx, t, from, own)
}

// setApart leaves where the other one has set apart what this shipper writes: else nothing of
// it could be restored.
func (s *Shipper) setApart(ctx context.Context, t archive.Timeline, st *pb.StatusResponse) (left bool, err error) {
	notes, err := s.o.Store.Apart(ctx, t)
	if err != nil || notes == s.rival.notes {
		return false, err
	}
	c, err := s.o.Store.Latest(ctx, t)
	if err != nil {
		return false, err
	}
	if !slices.ContainsFunc(c.Apart, func(o archive.Object) bool { return o.Key == s.head.Key }) {
		s.rival.notes = notes
		return false, nil
	}
	from := uint64(0)
	if head, ok := c.Head(); ok { // up to where the two may be the same
		for at := s.head.Object; at.Key != ""; {
			from = at.First - 1
			i := slices.IndexFunc(c.Apart, func(o archive.Object) bool { return o.Self == at.Prev })
			if i < 0 {
				break
			}
			at = c.Apart[i]
		}
		from = min(from, head.Last)
	}
	return true, s.leaves(ctx, t, from, archive.Object{}, st)
}

// leaveBehind sets apart what this past wrote into a timeline behind the entry where it left.
func (s *Shipper) leaveBehind(ctx context.Context, t archive.Timeline, from uint64, first archive.Object) error {
	s.mu.Lock()
	fulls := slices.Clone(s.fullsMade)
	s.mu.Unlock()
	for _, f := range fulls {
		if f.t.Same(t) && f.Last > from {
			if err := s.o.Store.SetApart(ctx, t, f.Object); err != nil {
				return err
			}
		}
	}
	if first.Key == "" { // it is set apart already
		return nil
	}
	return s.o.Store.SetApart(ctx, t, first)
}

// meet follows two chains back to the object that both have: from is its last entry, a and b
// are the first objects of each behind it.
func meet(all []archive.Object, one, two archive.Object) (from uint64, a, b archive.Object) {
	bySelf := map[string]archive.Object{}
	for _, o := range all {
		bySelf[o.Self] = o
	}
	chain := func(o archive.Object) (out []archive.Object) {
		for ok := true; ok; o, ok = bySelf[o.Prev] {
			out = append(out, o)
		}
		slices.Reverse(out)
		return out
	}
	ones, twos := chain(one), chain(two)
	for i, o := range slices.Backward(ones) {
		j := slices.IndexFunc(twos, func(p archive.Object) bool { return p.Key == o.Key })
		if j >= 0 && i+1 < len(ones) && j+1 < len(twos) {
			return o.Last, ones[i+1], twos[j+1]
		}
	}
	return min(ones[0].First, twos[0].First) - 1, ones[0], twos[0]
}
