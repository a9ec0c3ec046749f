package operator

import (
	"fmt"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
)

// silence is since when nodes of a cluster have been silent, by this process's own
// monotonic clock: a delay that a person's policy asks for, zero after a restart.
type silence map[string]time.Time

// note takes in a look.
func (s silence) note(v *driver.View, now time.Time) {
	for _, n := range v.Nodes {
		if n.Obs != nil || serves(v, n.Ref.Name) {
			delete(s, n.Ref.Name)
		} else if s[n.Ref.Name].IsZero() {
			s[n.Ref.Name] = now
		}
	}
}

// lost are nodes that a person declared in advance to be lost once they were
// silent for so long, with quorum held, every other voter serving, and another
// node there to take the place.
func (s silence) lost(spec *v1alpha1.EtcdClusterSpec, v *driver.View, spares int, now time.Time) map[string]string {
	p := spec.Replacement
	if p.Policy != v1alpha1.ReplaceAfterSilence || p.SilentFor == nil || v == nil || !v.State.ListKnown || spares == 0 {
		return nil
	}
	down := ""
	for _, m := range v.State.Voters() {
		if m.Serves == pivot.Yes {
			continue
		}
		if down != "" {
			return nil // two at once are a network, not a node
		}
		down = m.Node
	}
	since, silent := s[down]
	if down == "" || !silent || now.Sub(since) < p.SilentFor.Duration || quorumOf(v) != pivot.QuorumHeld {
		return nil
	}
	return map[string]string{down: fmt.Sprintf("silent for %s, which its EtcdCluster declares to be lost",
		p.SilentFor.Duration)}
}
