package wire

// CAKeyState is what a node has of the CA's key. It is empty if that is not known: the files
// cannot be read, or the agent is of the first release.
type CAKeyState string

// The states.
const (
	CAKeyHeld CAKeyState = "held"
	// CAKeyNew is the key of a CA that has not signed the node's own certificates yet.
	CAKeyNew    CAKeyState = "new"
	CAKeyAbsent CAKeyState = "absent"
	// CAKeyDeclined: the node joined with a token that withheld the key.
	CAKeyDeclined CAKeyState = "declined"
	// CAKeyExternal: the node has no key, and its certificates are of somebody else's CA.
	CAKeyExternal CAKeyState = "external"
)

// Has reports whether the node has a key.
func (s CAKeyState) Has() bool { return s == CAKeyHeld || s == CAKeyNew }

// Takes reports whether the node has none, and may be given one without a person naming it.
func (s CAKeyState) Takes() bool { return s == CAKeyAbsent || s == CAKeyExternal }

// CAKeyRequest brings a node the key of a CA that it trusts.
type CAKeyRequest struct {
	V   int    `json:"v"`
	Key string `json:"key"` // PEM
	// Named: a person has named the node, so it takes the key even if its token withheld it.
	Named bool `json:"named,omitempty"`
}

// HandOverRequest asks a node to give the CA's key to the first of To that takes it.
type HandOverRequest struct {
	V  int       `json:"v"`
	To []NodeRef `json:"to"`
}

// TrustRequest adds CAs to a node's ca.crt.
type TrustRequest struct {
	V    int    `json:"v"`
	Cert string `json:"cert"` // PEM
}
