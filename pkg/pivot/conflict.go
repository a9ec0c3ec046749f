package pivot

import (
	"fmt"
	"slices"
	"strings"
)

// Two seeds of one number: two recoveries that did not see each other, each with the
// other's nodes declared lost. Neither side grows nor serves. A person
// names a node of the side that goes on; a seed is built from that side's newest copy
// under the next number, above every revision of either (I6), and the other side's
// directories end in its attics.

// otherSide: two clusters, both known, that are not one.
func otherSide(a, b string) bool { return a != "" && b != "" && a != b }

// sides are the clusters of an adopted epoch, in the order of their first nodes, each
// with the nodes that adopted it.
func (e *Evidence) sides(epoch uint64) (clusters []string, nodes map[string][]string) {
	nodes = map[string][]string{}
	for _, n := range e.Nodes {
		if n.Epoch != epoch || n.Cluster == "" {
			continue
		}
		if !slices.Contains(clusters, n.Cluster) {
			clusters = append(clusters, n.Cluster)
		}
		nodes[n.Cluster] = append(nodes[n.Cluster], n.Name)
	}
	return clusters, nodes
}

// Conflict says whether the newest epoch is of more than one cluster.
func (e *Evidence) Conflict() bool { return e.conflict() != "" }

func (e *Evidence) conflict() string { return e.conflictAt(e.newest()) }

// anyConflict is that of an older epoch too, which the next number has settled or will.
func (e *Evidence) anyConflict() string {
	for _, n := range e.Nodes {
		if c := e.conflictAt(n.Epoch); c != "" {
			return c
		}
	}
	return ""
}

// conflictAt says in words which clusters an epoch is of; empty: of one.
func (e *Evidence) conflictAt(epoch uint64) string {
	clusters, nodes := e.sides(epoch)
	if len(clusters) < 2 {
		return ""
	}
	var out []string
	for _, c := range clusters {
		out = append(out, fmt.Sprintf("of cluster %s at %s", c, strings.Join(nodes[c], ", ")))
	}
	return fmt.Sprintf("epoch %d is %s", epoch, strings.Join(out, ", and "))
}

// othersOf a copy of the newest epoch are the nodes of the other sides.
func (e *Evidence) othersOf(c *Copy) string {
	clusters, nodes := e.sides(e.newest())
	if len(clusters) < 2 || c.Epoch != e.newest() {
		return ""
	}
	var out []string
	for _, o := range clusters {
		if otherSide(o, c.Cluster) {
			out = append(out, nodes[o]...)
		}
	}
	return strings.Join(out, ", ")
}

// ofSide is the best copy of the side that the named node is of.
func (r *Recovery) ofSide() *Candidate {
	n := r.node(r.From)
	if n == nil || n.Epoch != r.newest() || n.Cluster == "" {
		return nil
	}
	for _, c := range Candidates(r.Evidence) {
		if c.Not == "" && c.Cluster == n.Cluster {
			return &c
		}
	}
	return nil
}

func epochConflict(found string) Refusal {
	return Refusal{Name: "EpochConflict", Step: PromiseEpoch, Cites: "I1", Found: found,
		Want: "a person who chooses the cluster that goes on: `bootstrap recover --from NODE`, with a node that has " +
			"its data. What the other cluster accepted stays in its nodes' attics"}
}

// oneCluster: in an epoch of two clusters nobody starts, joins or leaves anything; who
// is in an older one has no say in it.
func oneCluster(s *State) Decision {
	e := Evidence{Nodes: make([]NodeEvidence, 0, len(s.Nodes))}
	for _, n := range s.Nodes {
		if n.Agent == Answers && !n.Behind {
			e.Nodes = append(e.Nodes, NodeEvidence{Name: n.Name, Agent: Answers, Epoch: s.Epoch, Cluster: n.Cluster})
		}
	}
	if found := e.conflict(); found != "" {
		return refuse(epochConflict(found))
	}
	return Decision{}
}

// chosenSide goes on with the side, or the source, that a person named. Nobody is
// stopped for a choice that would then be refused.
func chosenSide(r *Recovery, conflict string) Decision {
	c := Chosen(*r)
	if c == nil {
		return refuse(epochConflict(conflict))
	}
	if d := r.refusedStopped(*c); !d.silent() {
		return d
	}
	if d := fence(r); !d.silent() {
		return d
	}
	return build(r)
}
