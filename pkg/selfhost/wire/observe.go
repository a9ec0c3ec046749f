package wire

import "time"

// CertStatus is one certificate of the node.
type CertStatus struct {
	Name     string    `json:"name"`
	NotAfter time.Time `json:"notAfter"`
	Problem  string    `json:"problem,omitempty"`
	// Unusable: others refuse the certificate, or its owner cannot load it. A Problem without
	// Unusable is a lesser one, such as a key file that others can read.
	Unusable bool `json:"unusable,omitempty"`
}

// Disk is the filesystem of the data directory.
type Disk struct {
	FreeBytes  int64 `json:"freeBytes"`
	TotalBytes int64 `json:"totalBytes"`
}

// Observation is everything that an agent knows about its node.
type Observation struct {
	V        int       `json:"v"`
	Time     time.Time `json:"time"`
	Identity Identity  `json:"identity"`
	Version  string    `json:"version"`
	Epoch    Epoch     `json:"epoch"`
	// Former are the epochs that came before Epoch. See Clusters.
	Former Ancestors `json:"former,omitempty"`
	// Promise is of an epoch above Epoch, nil if there is none. While it stands, nothing starts
	// here.
	Promise    *Promise     `json:"promise,omitempty"`
	Fence      Fence        `json:"fence"`
	Spec       *Spec        `json:"spec,omitempty"`
	Slots      []SlotStatus `json:"slots"`
	Proxy      *ProxyStatus `json:"proxy,omitempty"`
	Tombstones []Tombstone  `json:"tombstones,omitempty"`
	Certs      []CertStatus `json:"certs,omitempty"`
	CAKey      CAKeyState   `json:"caKeyState,omitempty"`
	Disk       Disk         `json:"disk"`
	Problems   []string     `json:"problems,omitempty"` // what the agent could not read
	// Loops are the agent's regular tasks, each with the result of its last run.
	Loops []LoopResult `json:"loops,omitempty"`
	// Watch is the agent's watch over the quorum. It is nil if the stored policy is Manual, or if
	// no watch runs.
	Watch *Watch `json:"watch,omitempty"`
	// Backup is what this node does for the archive. It is nil if the spec names no archive.
	Backup *BackupStatus `json:"backup,omitempty"`
	// Apiserver is what the agent did with this node's apiserver after a recovery, nil if that is
	// not known.
	Apiserver *Apiserver `json:"apiserver,omitempty"`
	// Operator is what hinders the operator now, as far as this agent has heard.
	Operator []Hindrance `json:"operator,omitempty"`
	// Unfit says why a new member could not run on this node now.
	Unfit []string `json:"unfit,omitempty"`
	// SeedUnfit says why a seed could not join on this node now (unpivot).
	SeedUnfit []string `json:"seedUnfit,omitempty"`
	// RollUnfit says why this node's member could not run what the stored spec asks for. It is
	// empty if the member already does.
	RollUnfit []string `json:"rollUnfit,omitempty"`
}

// SlotOf returns the status of the node's seed or member.
func (o *Observation) SlotOf(s Slot) *SlotStatus {
	for i := range o.Slots {
		if o.Slots[i].Slot == s {
			return &o.Slots[i]
		}
	}
	return nil
}

// ConfirmReply says which etcds of a node answered a linearizable read. No: it names a leader, and the read
// timed out. Of a learner, and of an etcd that is down or has no leader, it is unknown.
type ConfirmReply struct {
	V      int `json:"v"`
	Member Tri `json:"member,omitempty"`
	Seed   Tri `json:"seed,omitempty"`
}

// Of returns the answer of the node's seed or member.
func (r ConfirmReply) Of(s Slot) Tri {
	if s == SlotSeed {
		return r.Seed
	}
	return r.Member
}
