package advice

import (
	"maps"
	"slices"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
)

// settings is told once the members are sound, since it restarts them.
func (l *look) settings() []Advice {
	if len(l.seen.Harmful) == 0 || !l.canRoll() {
		return nil
	}
	return act("HarmfulSettings", "", "A setting of etcd shuts out the apiserver: "+
		strings.Join(slices.Sorted(maps.Values(l.seen.Harmful)), "; ")+".",
		l.set("Go back to etcd's default.", "--unset "+strings.Join(slices.Sorted(maps.Keys(l.seen.Harmful)), ",")))
}

// canRoll says whether `bootstrap settings` would get to restart the members.
func (l *look) canRoll() bool {
	return l.Want.Target == pivot.TargetMembers && l.SeedMember() == nil && len(l.Members) == len(l.Want.Nodes) &&
		!slices.ContainsFunc(l.Members, func(m pivot.Member) bool { return m.Serves != pivot.Yes })
}

func (l *look) set(text, flags string) Way {
	if l.seen.Operator {
		text += " Make the same change in the EtcdCluster afterwards."
	}
	return run(text+" This needs no API, and restarts one member after the other:", "bootstrap settings "+flags)
}
