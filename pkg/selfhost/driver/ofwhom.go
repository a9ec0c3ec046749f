package driver

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Kin is what a snapshot file or a directory from outside is to this cluster.
type Kin int

// Values of Kin.
const (
	KinUnknown  Kin = iota // its members tell nothing: none are listed, or an etcd's defaults
	KinOurs                // a member or the cluster itself is on record
	KinMachines            // another etcd of the same machines, by name or address
	KinStranger            // none of its members is one of this cluster's nodes
)

// seedOf is the node's name in that of a seed (wire.SeedName).
var seedOf = regexp.MustCompile(`^(.+)-seed-[0-9]+$`)

// OfWhom compares whose data a file or a directory has with what the nodes have on record.
// members are its own, with their addresses.
func (v *LossView) OfWhom(ev wire.DirEvidence) (kin Kin, members []string) {
	ours := slices.Contains(v.Clusters(), ev.ClusterID.String())
	same, told := false, false
	for _, m := range slices.Concat(ev.Members.Voters, ev.Members.Learners) {
		name := m.Name
		if of := seedOf.FindStringSubmatch(name); of != nil {
			name = of[1]
		}
		at := hosts(m.PeerURLs)
		members = append(members, strings.TrimSpace(fmt.Sprintf("%s (%s)", m.Name, strings.Join(at, ", "))))
		ours = ours || v.onRecord(m.ID)
		for _, n := range v.everyNode() {
			same = same || n.Name == name || slices.ContainsFunc(at, func(a string) bool { return n.IsAt(a) })
		}
		told = told || name != "default" && name != "" || slices.ContainsFunc(at, func(a string) bool {
			return a != "localhost" && a != "127.0.0.1"
		})
	}
	switch {
	case ours:
		return KinOurs, members
	case same:
		return KinMachines, members
	case told:
		return KinStranger, members
	}
	return KinUnknown, members
}

// Names are all by which a person may name whose data it is: the cluster's ID where it has
// one, its members' names and addresses.
func Names(ev wire.DirEvidence) (out []string) {
	if ev.ClusterID != 0 {
		out = append(out, ev.ClusterID.String())
	}
	for _, m := range slices.Concat(ev.Members.Voters, ev.Members.Learners) {
		out = append(append(out, m.Name), hosts(m.PeerURLs)...)
	}
	return slices.DeleteFunc(out, func(s string) bool { return s == "" })
}

func hosts(urls []string) (out []string) {
	for _, raw := range urls {
		if u, err := url.Parse(raw); err == nil {
			out = append(out, u.Hostname())
		}
	}
	return out
}

// onRecord: a node knows the member, as one that it runs, ran or removed, or by a list.
func (v *LossView) onRecord(id wire.ID) bool {
	for _, n := range v.Nodes {
		if n.Evidence == nil {
			continue
		}
		for _, sl := range n.Evidence.Slots {
			if sl.Assigned == id || sl.Directory != nil && slices.ContainsFunc(sl.Directory.Members.Voters,
				func(m wire.Member) bool { return m.ID == id }) {
				return true
			}
		}
		if slices.ContainsFunc(n.Evidence.Tombstones, func(t wire.Tombstone) bool { return t.MemberID == id }) {
			return true
		}
	}
	return slices.ContainsFunc(v.Notes(), func(r Note) bool { return r.MemberID == id })
}

// everyNode that this cluster has or had, as far as agents tell.
func (v *LossView) everyNode() (out []wire.NodeRef) {
	for _, n := range v.Nodes {
		out = append(out, n.Ref)
		if n.Evidence != nil {
			out = append(out, n.Evidence.Peers...)
			if n.Evidence.Spec != nil {
				out = append(out, n.Evidence.Spec.Known()...)
			}
		}
	}
	return unique(out)
}
