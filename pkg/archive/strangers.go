package archive

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/lists"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/text"
)

// Strangers are the clusters whose past lies in an archive, where none of it is the asking
// cluster's: each a family. beside are those next to which it may ship, by a person's word; a
// cluster that has been there before needs none.
func (l Lineage) Strangers(clusters, beside []string) (out []Lineage) {
	if len(l.Related(clusters...)) > 0 {
		return nil
	}
	for _, f := range l.Families() {
		if !slices.ContainsFunc(f, func(t Timeline) bool { return slices.Contains(beside, t.ClusterID) }) {
			out = append(out, f)
		}
	}
	return out
}

// Newest of a family, by its epoch.
func (l Lineage) Newest() (out Timeline) {
	for _, t := range l {
		if t.Epoch >= out.Epoch {
			out = t
		}
	}
	return out
}

// Whose names a family as people know it: by its newest ID, its nodes, and since when it is there.
func (l Lineage) Whose() string {
	newest, oldest, nodes := l.Newest(), l[0], []Node(nil)
	for _, t := range l {
		if !t.Nodes.IsZero() {
			nodes = t.Nodes.All()
		}
		if t.Epoch < oldest.Epoch {
			oldest = t
		}
	}
	epochs := fmt.Sprintf("epoch %d", newest.Epoch)
	if oldest.Epoch != newest.Epoch {
		epochs = fmt.Sprintf("epochs %d to %d", oldest.Epoch, newest.Epoch)
	}
	return fmt.Sprintf("cluster %s (%s; %s, since %s)", newest.ClusterID, NodesText(nodes), epochs,
		text.Time(oldest.Created))
}

// Choices are the clusters that a message offers, and the flag that means each.
func Choices(families []Lineage) (whose, flags []string) {
	for _, f := range families {
		whose, flags = append(whose, f.Whose()), append(flags, "--cluster "+text.Word(f.Newest().ClusterID))
	}
	return whose, flags
}

// NodesText names a cluster's machines.
func NodesText(nodes []Node) string {
	if len(nodes) == 0 {
		return "its nodes are not noted"
	}
	var out []string
	for _, n := range nodes {
		out = append(out, strings.TrimSpace(n.Name+" "+n.Address))
	}
	return "nodes " + strings.Join(out, ", ")
}

// Named gives the timelines the nodes that their newest settings name, as far as those can be
// read: for messages alone.
func (s *Store) Named(ctx context.Context, l Lineage) Lineage {
	out := slices.Clone(l)
	for i, t := range out {
		if set, ok, err := s.Settings(ctx, t); err == nil && ok && len(set.Nodes) > 0 {
			out[i].Nodes = lists.New(set.Nodes...)
		}
	}
	return out
}
