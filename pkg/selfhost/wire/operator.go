package wire

import "time"

// OperatorName is the common name in the operator's own certificate.
const OperatorName = "operator"

// HindranceLife is how long an agent passes on a Hindrance that nobody repeats.
const HindranceLife = 10 * time.Second

// Hindrance is something that keeps the operator from a part of its work. The operator tells the agents of it,
// because it may be unable to write its own status.
type Hindrance struct {
	// Reason is a name that `bootstrap explain` knows.
	Reason string `json:"reason"`
	Text   string `json:"text"`
}

// HindranceRequest is the request of RPCHindrance.
type HindranceRequest struct {
	V int `json:"v"`
	Hindrance
}
