package wire

import (
	"cmp"
	"slices"
	"time"
)

// MaxLearners has the same value on every member at all times (I11).
const MaxLearners = 8

// Target says what the cluster is to consist of.
type Target string

const (
	// TargetSeed: one seed on the first node, as `bootstrap init` makes it.
	TargetSeed Target = "seed"
	// TargetMembers: one member on each node, and no seed.
	TargetMembers Target = "members"
)

// Spec is STATE/spec.json, the desired state of the cluster. (Epoch, Fence, Count) orders specs,
// and the highest one counts.
type Spec struct {
	V      int       `json:"v"`
	Epoch  uint64    `json:"epoch"`
	Fence  uint64    `json:"fence"`
	Count  uint64    `json:"count"`
	Target Target    `json:"target"`
	Nodes  []NodeRef `json:"nodes"`
	Ports  Ports     `json:"ports"`
	// EtcdBinary is the etcd that every member runs, at the same path on each node. Empty means the
	// embedded one.
	EtcdBinary string `json:"etcdBinary,omitempty"`
	// EtcdVersion is the version that every member runs ("3.6.16"). Each node finds its binary in
	// Identity.EtcdDir. It counts more than EtcdBinary.
	EtcdVersion string `json:"etcdVersion,omitempty"`
	// Image is an image with a stock etcd of EtcdVersion, for members that are static pods. It
	// needs EtcdVersion.
	Image    string   `json:"image,omitempty"`
	Settings Settings `json:"settings"`
	// Replaced are settings that a person has changed past the operator, as NAME=VALUE with etcd's
	// names and the old values. They stay on record until an EtcdCluster without them is stored.
	Replaced []string `json:"replaced,omitempty"`
	// Leaving are nodes that are no longer in Nodes, and whose members are to be removed.
	Leaving []Leaving `json:"leaving,omitempty"`
	// Source is the EtcdCluster object that this was copied from. It is nil if no operator ever
	// wrote the spec. Other drivers keep it, because it shows whether an object is older than the
	// data.
	Source *Source `json:"source,omitempty"`
	// Recovery is the policy for a lost quorum.
	Recovery Recovery `json:"recovery,omitzero"`
	// Backup says where the archive is. In a wish, nil leaves the stored one as it is.
	Backup *Backup `json:"backup,omitempty"`
	// Grow: a recovery has built the seed of this epoch, and it is complete only when there are
	// members on all Nodes. Any other driver's spec ends this, because that driver then adds the
	// members.
	Grow bool `json:"grow,omitempty"`
}

// Leaving is a node whose member is to be removed.
type Leaving struct {
	NodeRef
	// Lost says why the node counts as lost ("Node object deleted"). Empty: it is not lost, and its
	// member is stopped in good order.
	Lost string `json:"lost,omitempty"`
}

// Source names an EtcdCluster object as it was when it was copied.
type Source struct {
	// Cluster is the UID of the kube-system namespace. It differs between clusters, and stays the
	// same when data is restored.
	Cluster    string    `json:"cluster"`
	UID        string    `json:"uid"`
	Generation int64     `json:"generation"`
	Created    time.Time `json:"created"`
}

// Same reports whether both are the same generation of the same object.
func (s *Source) Same(o *Source) bool {
	if s == nil || o == nil {
		return s == o
	}
	return s.Cluster == o.Cluster && s.UID == o.UID && s.Generation == o.Generation && s.Created.Equal(o.Created)
}

// Newer reports whether a is newer than b.
func (a Spec) Newer(b Spec) bool {
	if a.Epoch != b.Epoch {
		return a.Epoch > b.Epoch
	}
	if a.Fence != b.Fence {
		return a.Fence > b.Fence
	}
	return a.Count > b.Count
}

// Fuller reports whether b is the same spec as a, but an agent of an older release stored it
// without its backup, its image or its replaced settings.
func (a Spec) Fuller(b Spec) bool {
	return !a.Newer(b) && !b.Newer(a) && (a.Backup != nil && b.Backup == nil || a.Image != "" && b.Image == "" ||
		len(a.Replaced) > len(b.Replaced))
}

// Node finds a node by name.
func (a Spec) Node(name string) (NodeRef, bool) {
	for _, n := range a.Nodes {
		if n.Name == name {
			return n, true
		}
	}
	return NodeRef{}, false
}

// Same reports whether both specs ask for the same. It ignores the numbers that order them.
func (a Spec) Same(b Spec) bool {
	node := func(x, y NodeRef) bool {
		return x.Name == y.Name && x.Address == y.Address && x.Proxy() == y.Proxy() && x.UID == y.UID
	}
	leaving := func(x, y Leaving) bool { return x.Name == y.Name && x.Address == y.Address && x.Lost == y.Lost }
	return a.Target == b.Target && slices.EqualFunc(a.Nodes, b.Nodes, node) && a.Ports == b.Ports &&
		a.EtcdBinary == b.EtcdBinary && a.EtcdVersion == b.EtcdVersion && a.Image == b.Image &&
		a.Settings.Equal(b.Settings) && slices.EqualFunc(a.Leaving, b.Leaving, leaving) && a.Source.Same(b.Source) &&
		a.Recovery.Same(b.Recovery) && a.Backup.Same(b.Backup) && a.Grow == b.Grow &&
		slices.Equal(a.Replaced, b.Replaced)
}

// Over lays a wish over the stored spec: what the wish leaves out stays as it is stored. A wish
// cannot change ports and binary. The result has no numbers yet.
func (a Spec) Over(stored Spec) Spec {
	out, old := a.Clone(), stored.Clone()
	out.V, out.Epoch, out.Fence, out.Count = V, 0, 0, 0
	out.Ports, out.EtcdBinary, out.Settings = old.Ports, old.EtcdBinary, a.Settings.over(old.Settings)
	if a.EtcdVersion == "" {
		out.EtcdVersion, out.Image = old.EtcdVersion, old.Image
	}
	if len(a.Nodes) == 0 {
		out.Nodes, out.Grow = old.Nodes, old.Grow
	}
	out.Target = cmp.Or(a.Target, old.Target)
	for _, l := range old.Leaving {
		if !slices.ContainsFunc(a.Leaving, func(o Leaving) bool { return o.Name == l.Name }) {
			out.Leaving = append(out.Leaving, l)
		}
	}
	if a.Source == nil {
		out.Source = old.Source
	}
	if a.Source == nil && a.Replaced == nil {
		out.Replaced = old.Replaced
	}
	if a.Recovery.QuorumLoss == "" {
		out.Recovery = old.Recovery
	}
	if a.Backup == nil {
		out.Backup = old.Backup
	}
	return out
}

// Clone returns a copy that shares nothing with a.
func (a Spec) Clone() Spec {
	a.Nodes, a.Leaving = slices.Clone(a.Nodes), slices.Clone(a.Leaving)
	for i := range a.Nodes {
		a.Nodes[i].MoreAddresses = slices.Clone(a.Nodes[i].MoreAddresses)
	}
	for i := range a.Leaving {
		a.Leaving[i].MoreAddresses = slices.Clone(a.Leaving[i].MoreAddresses)
	}
	a.Settings.Extra, a.Replaced = slices.Clone(a.Settings.Extra), slices.Clone(a.Replaced)
	if a.Source != nil {
		source := *a.Source
		a.Source = &source
	}
	a.Backup = a.Backup.Clone()
	return a
}

// Known returns all nodes in the spec: the wanted ones, then those that leave.
func (a Spec) Known() []NodeRef {
	out := append([]NodeRef(nil), a.Nodes...)
	for _, l := range a.Leaving {
		out = append(out, l.NodeRef)
	}
	return out
}
