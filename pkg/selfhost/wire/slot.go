package wire

import "time"

// StartRequest starts the node's seed or member. If its directory is absent or empty,
// InitialCluster says which cluster it joins. If there is data, it must belong to MemberID.
type StartRequest struct {
	Act
	Slot      Slot `json:"slot"`
	ClusterID ID   `json:"clusterID"`
	MemberID  ID   `json:"memberID"`
	// InitialCluster is name=peerURL,… from the present member list. It is empty to start existing
	// data.
	InitialCluster string `json:"initialCluster,omitempty"`
	// NeedsBytes is how much free disk space a new member needs. 0 means unknown.
	NeedsBytes int64 `json:"needsBytes,omitempty"`
	// Settings stand in for those of the stored spec, if these would harm the cluster.
	Settings *Settings `json:"settings,omitempty"`
}

// SlotRequest stops, restarts or retires the node's seed or member.
type SlotRequest struct {
	Act
	Slot     Slot `json:"slot"`
	MemberID ID   `json:"memberID"`
	// Reason is written into the attic entry (retire).
	Reason string `json:"reason,omitempty"`
}

// RetireReply says where in the attic the directory is now.
type RetireReply struct {
	Reply
	Attic string `json:"attic,omitempty"`
}

// Class is the state of a data directory.
type Class string

// Only a directory that is absent, empty or whole may be started.
const (
	ClassUnknown Class = ""
	ClassAbsent  Class = "absent"
	ClassEmpty   Class = "empty"
	ClassRunning Class = "running"
	ClassWhole   Class = "whole"
	ClassPart    Class = "part"
	ClassForeign Class = "foreign"
)

// ProcState is the state of an etcd process.
type ProcState string

// ProcUp: the process has the lock, but does not serve clients yet.
const (
	ProcUnknown ProcState = ""
	ProcDown    ProcState = "down"
	ProcUp      ProcState = "up"
	ProcServing ProcState = "serving"
)

// Process is the process of the node's seed or member.
type Process struct {
	State     ProcState `json:"state"`
	PID       int       `json:"pid,omitempty"`
	Args      []string  `json:"args,omitempty"` // as the process has them, which may differ from the spec
	Adopted   bool      `json:"adopted,omitempty"`
	StartedAt time.Time `json:"startedAt,omitzero"`
	Restarts  int       `json:"restarts,omitempty"`
	// Deaths is how often it died in a row since it was told to run. It is 0 again after the
	// process has stayed up.
	Deaths int `json:"deaths,omitempty"`
	// LastExit is why it last ended: its exit status, or the end of its log if the status is
	// unknown.
	LastExit string `json:"lastExit,omitempty"`
	// PeerUp: it answers /version on its peer port.
	PeerUp bool `json:"peerUp,omitempty"`
	// MetricsUp: its metrics port answers. That port opens before the client port.
	MetricsUp bool `json:"metricsUp,omitempty"`
}

// SlotStatus is the state of the node's seed or its member.
type SlotStatus struct {
	Slot  Slot  `json:"slot"`
	Class Class `json:"class"`
	// Reason is why the class is part, foreign or unknown, or who has the lock of a running one.
	Reason string `json:"reason,omitempty"`
	// Reading: the stopped directory is being read. Its class will be known soon.
	Reading bool `json:"reading,omitempty"`
	// Identity of the data, zero if unknown.
	ClusterID ID     `json:"clusterID"`
	MemberID  ID     `json:"memberID"`
	LastTerm  uint64 `json:"lastTerm,omitempty"`
	LastIndex uint64 `json:"lastIndex,omitempty"`
	DBSize    int64  `json:"dbSize,omitempty"`
	// Assigned is the member ID that a driver assigned when it started this etcd, zero if none.
	Assigned ID `json:"assigned"`
	// Recorded: a log of this member was once seen here.
	Recorded bool `json:"recorded,omitempty"`
	// Gone: it is proved that the data is gone. The directory is absent or empty, a log of the
	// assigned member was once seen in it, and its filesystem is mounted. False proves nothing.
	Gone bool `json:"gone,omitempty"`
	// Outdated says how the running process differs from the stored spec: "runs etcd 3.6.16, the
	// spec wants 3.7.3". It is empty if nothing differs, nothing runs, or there is no spec.
	Outdated string `json:"outdated,omitempty"`
	// RollFailed says why the last restart with the stored spec's version and settings was rolled
	// back. A different spec clears it.
	RollFailed string `json:"rollFailed,omitempty"`
	// OnTrial: the member has not taken a write since its last such restart. Harms is etcd's answer
	// if it has refused one that it took before.
	OnTrial bool   `json:"onTrial,omitempty"`
	Harms   string `json:"harms,omitempty"`
	// Cramped: the alarm NOSPACE is on, the database has reached the quota that this restart gave the
	// member, and it fits the one before.
	Cramped bool `json:"cramped,omitempty"`
	// CanRollBack: the member has not served since its last such restart, or Harms, and the agent
	// still knows what it ran before.
	CanRollBack  bool        `json:"canRollBack,omitempty"`
	Wanted       bool        `json:"wanted"` // the agent keeps it running
	Parked       bool        `json:"parked"`
	LateRestarts int         `json:"lateRestarts"`
	Process      Process     `json:"process"`
	Etcd         *EtcdStatus `json:"etcd,omitempty"`
	// Image is the spec's image, if the static pod runs it.
	Image string `json:"image,omitempty"`
	// LogSyncs of the running process, nil if unknown. Nothing is decided by it.
	LogSyncs *LogSyncs `json:"logSyncs,omitempty"`
}
