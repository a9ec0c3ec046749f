package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Phase is the state of the cluster in one word, for people. Programs read the conditions.
type Phase string

// The phases.
const (
	PhaseUnknown  Phase = "Unknown"  // no agent answers with a member list
	PhaseSeed     Phase = "Seed"     // there is one seed, not pivoted yet
	PhasePivoting Phase = "Pivoting" // members take over from the seed
	PhaseScaling  Phase = "Scaling"  // members are added, replaced or removed
	PhaseRolling  Phase = "Rolling"  // members restart one by one with another version or settings
	PhaseRunning  Phase = "Running"  // everything is as wanted, and all members serve
	PhaseDegraded Phase = "Degraded" // there is a quorum, and something is wrong
	PhaseNoQuorum Phase = "NoQuorum" // no leader is seen
	PhasePaused   Phase = "Paused"   // spec.paused is set
	PhaseRefused  Phase = "Refused"  // the spec asks for something that cannot be done
)

// Types of conditions. Reasons are the names of the planner's steps and refusals
// (pkg/pivot), and a few of the operator's own.
const (
	// ConditionReady: the cluster is what the object asks for, and nothing is degraded.
	ConditionReady = "Ready"
	// ConditionReconciling: the object is not ready, and may become so by itself (kstatus).
	ConditionReconciling = "Reconciling"
	// ConditionStalled: the object is not ready, and stays so until a person acts (kstatus).
	ConditionStalled = "Stalled"
	// ConditionNodesUsable: every member has a Node that fits it, and every spare could get a member.
	ConditionNodesUsable = "NodesUsable"
	// ConditionUndersized: there are fewer members than the nodes allow, or an even number.
	ConditionUndersized = "Undersized"
	// ConditionAvailable: a majority of the voters serves, so writes go on.
	ConditionAvailable = "Available"
	// ConditionQuorumHealthy: every voter serves, so as many may fail as the size tolerates.
	ConditionQuorumHealthy = "QuorumHealthy"
	// ConditionProgressing: a change is being made, or waits for something.
	ConditionProgressing = "Progressing"
	// ConditionDegraded: a person has to act.
	ConditionDegraded = "Degraded"
	// ConditionPivoted: no seed is left, and every wanted node has a voter.
	ConditionPivoted = "Pivoted"
	// ConditionSpecFromThePast: the object is older than what the agents store,
	// because the data was restored. The operator follows it only after a person has edited or
	// annotated it (AcceptSpecAnnotation).
	ConditionSpecFromThePast = "SpecFromThePast"
	// ConditionSlowDisk: etcd's log waits long for a member's disk. The member is not replaced,
	// because it is slow and not lost.
	ConditionSlowDisk = "SlowDisk"
	// ConditionCAKeySafe: the CA's key is on more than one node, if there are several.
	ConditionCAKeySafe = "CAKeySafe"
	// ConditionBackupCurrent: each write is in the archive a moment later. This condition and the
	// next one exist only if there is an archive.
	ConditionBackupCurrent = "BackupCurrent"
	// ConditionBackupVerified: the last test restore of the archive succeeded.
	ConditionBackupVerified = "BackupVerified"
)

// EtcdClusterStatus is what the agents last reported to the operator.
type EtcdClusterStatus struct {
	// ObservedGeneration is the generation of the spec that this status describes. It is -1 until an
	// operator has looked, so that nobody takes a new object for a finished one.
	//
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`

	// Phase is the state of the cluster in one word, for people. Programs read the conditions.
	//
	// The phases are:
	//   - Unknown: No agent answers, or none knows the member list.
	//   - Seed: The seed is still a member.
	//   - Pivoting: The data is being moved from the seed to members.
	//   - Scaling: Members are being added, replaced or removed.
	//   - Rolling: Members are being restarted one by one, with another version
	//     or other settings.
	//   - Running: All wanted members serve.
	//   - Degraded: A majority of the voters serves, and something is wrong.
	//   - NoQuorum: No leader is seen, so etcd takes no writes.
	//   - Paused: The EtcdCluster is paused. The message says what would be
	//     done.
	//   - Refused: What the EtcdCluster asks for cannot be done.
	//
	// +optional
	Phase Phase `json:"phase,omitempty"`

	// Message says in one line what happens now, or what prevents it.
	//
	// +optional
	Message string `json:"message,omitempty"`

	// Size is the wanted number of members.
	//
	// +optional
	Size int32 `json:"size"`

	// Ready is the number of voters that serve clients and have a leader.
	//
	// +optional
	Ready int32 `json:"ready"`

	// Version of etcd that the members run. If they differ, all versions are listed.
	//
	// +optional
	Version string `json:"version,omitempty"`

	// Leader is the node of the leader.
	//
	// +optional
	Leader string `json:"leader,omitempty"`

	// DBSize is the size of the leader's database.
	//
	// +optional
	DBSize string `json:"dbSize,omitempty"`

	// ClusterID is etcd's cluster ID, in hexadecimal.
	//
	// +optional
	ClusterID string `json:"clusterID,omitempty"`

	// Epoch is the generation of the cluster. It begins at 1, and each recovery begins a new one.
	//
	// +optional
	Epoch int64 `json:"epoch,omitempty"`

	// Members of etcd, from the leader's own list.
	//
	// +listType=map
	// +listMapKey=id
	// +optional
	Members []MemberStatus `json:"members,omitempty"`

	// Spares are nodes that match and have no member.
	//
	// +listType=set
	// +optional
	Spares []string `json:"spares,omitempty"`

	// Backup says how far the archive is. It is absent if there is no archive.
	//
	// +optional
	Backup *BackupStatus `json:"backup,omitempty"`

	// FromThePast is set if this object is older than what the agents have on record, because
	// the data was restored.
	//
	// +optional
	FromThePast *PastStatus `json:"fromThePast,omitempty"`

	// Conditions are for programs: kubectl wait --for=condition=Ready etcdcluster/etcd
	//
	// The types are:
	//   - Ready: The cluster is what the object asks for, every voter serves,
	//     and nothing is degraded.
	//   - Reconciling: The object is not ready, and may become so by itself.
	//   - Stalled: The object is not ready, and stays so until a person acts.
	//   - NodesUsable: Every member has a Node that fits it, and every spare
	//     could get a member.
	//   - Undersized: There are fewer members than the nodes allow, or an even
	//     number. A `size` of 3 or more that is reached never counts.
	//   - Pivoted: The seed is gone, and managed members hold the data.
	//   - Available: A majority of the voters serves, so etcd takes writes.
	//   - QuorumHealthy: Every voter serves.
	//   - Progressing: A change is under way, or waits for something that
	//     passes by itself.
	//   - Degraded: Something needs a person, or a voter does not serve.
	//   - SpecFromThePast: The object came back with restored data, and the
	//     agents have a later spec.
	//   - SlowDisk: A member's disk is slow.
	//   - CAKeySafe: The CA's key is on more than one node, if there are
	//     several.
	//   - BackupCurrent: What is written is in the archive a moment later.
	//   - BackupVerified: A restore has lately proved the archive.
	//
	// A reason can be the name of a step or of a refusal, and then the message explains it.
	// The other reasons are:
	//   - Accepted: The object came back with restored data, and was edited or
	//     confirmed since.
	//   - NotFromThePast: The object did not come back with restored data.
	//   - NoAgents: No agent answers.
	//   - RunFailed: A step keeps failing, or the last run ended with an error.
	//     The operator goes on trying.
	//   - OddNodes: A node is passed over, or a member has no Node that fits
	//     it.
	//   - FewerMembers: With more members, more of them could fail.
	//   - WritesRefused: The Kubernetes API refuses a write of the operator,
	//     which goes on with its work.
	//   - ReadsRefused: The operator may not read the Kubernetes API, or does
	//     not trust its certificate.
	//   - OtherRelease: An operator of another release holds the Lease and does
	//     the work, by its own rules.
	//   - AllMembersLost: Every agent answers, and no member's data is left in
	//     its place. Nothing is restored by itself.
	//   - Deleted: The EtcdCluster was deleted. No etcd stops.
	//   - AsExpected: Nothing is wrong.
	//   - QuorumHeld: A majority of the voters serves.
	//   - AllVotersServe: Every voter serves.
	//   - VotersMissing: A voter does not serve.
	//   - CAKeyHeld: Several nodes have the CA's key, or the only node does.
	//   - CAElsewhere: A company's CA signs the certificates, and its key is on
	//     no node.
	//   - OneCAKey: Only one of several nodes has the CA's key.
	//   - CAKeyLost: No node has the key of the cluster's own CA.
	//   - NewCAUnused: A node has the key of a new CA, and signs nothing with
	//     it yet.
	//   - CAKeyUnknown: A node that may have the CA's key is silent, cannot
	//     read it, or has an older agent.
	//   - SlowFsync: One of 100 writes to a member's log took more than 0.5
	//     seconds to reach its disk over the last minute.
	//   - Shipped: What is written is in the archive a moment later.
	//   - Behind: The archive is a minute behind or more.
	//   - NobodyShips: No node uploads to the archive.
	//   - Incomplete: The data is in the archive, and some of the keys and
	//     files that belong beside it could not be read.
	//   - NothingSeenYet: The upload has just begun, and nothing of it was seen
	//     in the archive yet.
	//   - TwoWriters: Another machine writes to the archive as this cluster.
	//   - Proved: A restore from the archive had the same data as the live
	//     cluster.
	//   - NotProved: The last restore that was to prove the archive failed, or
	//     two were missed.
	//
	// +listType=map
	// +listMapKey=type
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// MemberStatus is one member.
type MemberStatus struct {
	// ID is etcd's member ID, in hexadecimal.
	ID string `json:"id"`
	// Name of the member in etcd. It is empty until the member has started.
	//
	// +optional
	Name string `json:"name,omitempty"`
	// Node on which the member runs. It is empty if no known node has its address.
	//
	// +optional
	Node string `json:"node,omitempty"`
	// Slot is member or seed.
	//
	// +optional
	Slot string `json:"slot,omitempty"`
	// Role is Leader, Voter or Learner.
	//
	// +optional
	Role string `json:"role,omitempty"`
	// Health is Serves, Up (no leader, or not serving yet), Down, Silent (its agent does not
	// answer), Unstarted or Unknown.
	//
	// +optional
	Health string `json:"health,omitempty"`
	// Version of etcd that the member runs.
	//
	// +optional
	Version string `json:"version,omitempty"`
	// Image of its static pod, if spec.image names one.
	//
	// +optional
	Image string `json:"image,omitempty"`
	// DBSize is the size of its database.
	//
	// +optional
	DBSize string `json:"dbSize,omitempty"`
	// Lag is how many raft entries the member is behind the leader. It is absent if unknown.
	//
	// +optional
	Lag *int64 `json:"lag,omitempty"`
}

// PastStatus is set while the object is older than the agents' record.
type PastStatus struct {
	// Generation at which this was found. If the object has a higher one, it was edited since.
	Generation int64 `json:"generation"`
	// Record is what the agents have on record: epoch, UID and generation.
	Record string `json:"record"`
}
