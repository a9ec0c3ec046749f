package wire

import (
	"fmt"
	"regexp"
	"time"
)

// FileTokens is the agent's list of join tokens. FileJoin is what a joining node asks with until it
// is a node. Its name keeps it out of support bundles.
const (
	FileTokens = "tokens.json"
	FileJoin   = "join.bundle.json"
)

// tokenForm is that of kubeadm: an ID that is no secret, a dot, a secret.
var tokenForm = regexp.MustCompile(`^[a-z0-9]{6}\.[a-z0-9]{16}$`)

// IsToken reports whether s has the form of a join token.
func IsToken(s string) bool { return tokenForm.MatchString(s) }

// Token is a join token without its secret half.
type Token struct {
	// ID is the half before the dot. It is not secret.
	ID      string    `json:"id"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires"`
	// WithCAKey: the new node receives the CA's key too.
	WithCAKey bool `json:"withCAKey,omitempty"`
	// Used is when the token was used, UsedBy the node that joined with it.
	Used   time.Time `json:"used,omitzero"`
	UsedBy *NodeRef  `json:"usedBy,omitempty"`
}

// TokenRequest asks for a token that is valid for TTLMillis.
type TokenRequest struct {
	V         int   `json:"v"`
	TTLMillis int64 `json:"ttlMillis"`
	WithCAKey bool  `json:"withCAKey,omitempty"`
}

// TokenReply has the whole token. No other response does.
type TokenReply struct {
	Reply
	Token string `json:"token"`
	Entry Token  `json:"entry"`
	// CACertHashes identify the cluster's CA, each as sha256:HEX.
	CACertHashes []string `json:"caCertHashes"`
}

// TokensReply lists an agent's tokens, newest first.
type TokensReply struct {
	V      int     `json:"v"`
	Node   string  `json:"node"`
	Tokens []Token `json:"tokens"`
}

type TokenDeleteRequest struct {
	V  int    `json:"v"`
	ID string `json:"id"`
}

// JoinCAReply is the certificate of the cluster's CA as PEM. It proves nothing: compare its hash
// with one from another source.
type JoinCAReply struct {
	V      int    `json:"v"`
	CACert string `json:"caCert"`
}

// JoinRequest asks for the certificates of a new node. If the answer was lost, send the same
// request again: the same token, ID and CSRs give the same answer.
type JoinRequest struct {
	V     int    `json:"v"`
	Token string `json:"token"`
	// ID is random. It becomes the ID of the node's bundle.
	ID   string  `json:"id"`
	Node NodeRef `json:"node"`
	// Names and addresses that the certificates get besides the node's own.
	Hostname      string   `json:"hostname,omitempty"`
	DialAddresses []string `json:"dialAddresses,omitempty"`
	ExtraSANs     []string `json:"extraSANs,omitempty"`
	// CSRs are certificate requests as PEM, by the name of the certificate. The keys stay on the
	// new node.
	CSRs map[string]string `json:"csrs"`
	// Kept is the member whose data is on the node's disk, nil if the disk is empty.
	Kept *KeptMember `json:"kept,omitempty"`
}

// KeptMember is whose data a joining node has, as the log in its directory says.
type KeptMember struct {
	ClusterID ID `json:"clusterID"`
	MemberID  ID `json:"memberID"`
}

// JoinReply is everything that the new node needs.
type JoinReply struct {
	Reply
	Ports  Ports             `json:"ports"`
	CACert string            `json:"caCert"`
	CAKey  string            `json:"caKey,omitempty"`
	Certs  map[string]string `json:"certs"`
	// CAKeyDeclined: the token withholds the CA's key.
	CAKeyDeclined bool `json:"caKeyDeclined,omitempty"`
	// Nodes of the stored spec.
	Nodes []NodeRef `json:"nodes,omitempty"`
	// Targets are the targets of the answering node's proxy. The new node's proxy begins with them.
	Targets *Targets `json:"targets,omitempty"`
	// Listed confirms that the request's Kept is this node's member, and does not run elsewhere.
	// Agents of the first release do not check that, and leave it out.
	Listed bool `json:"listed,omitempty"`
}

// NodeTaken refuses a name or an address that another node of the cluster has. The same name at the
// same address is the same node, and gets new certificates.
func NodeTaken(have []NodeRef, want NodeRef) *Refusal {
	for _, n := range have {
		if (n.Name == want.Name) != (n.Address == want.Address) {
			return &Refusal{Name: "NodeTaken", Node: want.Name,
				Found: fmt.Sprintf("node %s at %s in this cluster", n.Name, n.Address),
				Want: fmt.Sprintf("a name and an address that no other node has, for %s at %s", want.Name,
					want.Address)}
		}
	}
	return nil
}
