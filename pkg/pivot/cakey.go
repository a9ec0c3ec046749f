package pivot

import "slices"

// CAKey is what a node has of the CA's key. The zero value is unknown.
type CAKey string

// A node without the key either takes it, or was told to stay without.
const (
	HasKey      CAKey = "has"
	TakesKey    CAKey = "takes"
	DeclinesKey CAKey = "declines"
)

// keepCAKey: the last node with the CA's key hands it to one that stays before it goes. The rule comes
// after those that repair and grow, and a holder that is silent or whose member is down holds nothing back.
func keepCAKey(s *State) Decision {
	if staysWith(s, HasKey) != nil {
		return Decision{}
	}
	for _, n := range s.Nodes {
		runs := slices.ContainsFunc(s.Members, func(m Member) bool { return m.Node == n.Name && !downForGood(s, m) })
		switch {
		case n.CAKey != HasKey || !runs && !s.Want.Leaves(n.Name):
		case staysWith(s, TakesKey) != nil:
			return doOn(HandOverCAKey, n.Name, "", 0, "it leaves, and no node that stays has the CA's key")
		case runs:
			return lastCAKey(s, n.Name)
		}
	}
	return Decision{}
}

func lastCAKey(s *State, holder string) Decision {
	r := Refusal{Name: "LastCAKey", Step: RemoveMember, Node: holder,
		Found: "no node that stays is known to have the key or to take it",
		Want:  "a node that stays, whose agent is of this release and can read its CA"}
	if n := staysWith(s, DeclinesKey); n != nil {
		r.Want = "`bootstrap pki share-key " + n.Name + "` on " + holder
	}
	return refuse(r)
}

func staysWith(s *State, k CAKey) *Node {
	if i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.CAKey == k && s.Want.Has(n.Name) }); i >= 0 {
		return &s.Nodes[i]
	}
	return nil
}
