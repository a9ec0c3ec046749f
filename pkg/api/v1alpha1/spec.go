package v1alpha1

import (
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// EtcdCluster describes the etcd of this very API: one member for each control-plane
// node. Create it in kube-system. Deleting it never stops etcd: the members stay as they
// are, and an EtcdCluster that is created later takes them over.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:subresource:scale:specpath=.spec.size,statuspath=.status.ready
// +kubebuilder:resource:scope=Namespaced,shortName=etcd;ec,categories=control-plane
// +kubebuilder:printcolumn:name="Size",type=integer,JSONPath=`.status.size`,description="Wanted number of members"
// +kubebuilder:printcolumn:name="Ready",type=integer,JSONPath=`.status.ready`,description="Voters that serve clients"
// +kubebuilder:printcolumn:name="Version",type=string,JSONPath=`.status.version`,description="etcd version of the members"
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Leader",type=string,JSONPath=`.status.leader`,description="Node of the leader"
// +kubebuilder:printcolumn:name="DB",type=string,JSONPath=`.status.dbSize`,description="Size of the leader's database"
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.message`,priority=1
type EtcdCluster struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +kubebuilder:default={}
	// +optional
	Spec EtcdClusterSpec `json:"spec,omitempty"`
	// +kubebuilder:default={"observedGeneration":-1}
	// +optional
	Status EtcdClusterStatus `json:"status,omitempty"`
}

// EtcdClusterList is a list of them.
//
// +kubebuilder:object:root=true
type EtcdClusterList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []EtcdCluster `json:"items"`
}

// EtcdClusterSpec is what you want. If one part of it cannot be done, the operator
// follows none of it, and the last good spec stays in force.
//
// +kubebuilder:validation:XValidation:rule="!has(self.version) || !has(oldSelf.version) || !self.version.matches('^3[.][0-9][.]') || (int(self.version.split('.')[1]) - int(oldSelf.version.split('.')[1])) in [-1, 0, 1]",message="version must change by one minor version at a time, such as from 3.5.35 to 3.6.16, because only members of neighbouring minors can form a cluster"
// +kubebuilder:validation:XValidation:rule="!has(self.image) || has(self.version)",message="image needs version, such as 3.6.16, which says what etcd the image has"
type EtcdClusterSpec struct {
	// Size is how many nodes have a member. Nodes that have one keep it. Further ones are
	// chosen among those whose agent answers and is fit, the oldest first. Without a size, the
	// members grow to the largest odd number that the nodes allow, up to seven, and never
	// become fewer by themselves.
	//
	// +kubebuilder:validation:Enum=1;3;5;7
	// +optional
	Size *int32 `json:"size,omitempty"`

	// NodeSelector has the labels of the nodes that may get a member. If it is not set, those
	// with the control-plane label may. A node that stops matching keeps its member until
	// another one takes its place.
	//
	// +kubebuilder:validation:MinProperties=1
	// +kubebuilder:validation:MaxProperties=8
	// +kubebuilder:validation:XValidation:rule=`self.all(k, k.size() <= 317 && k.matches(r'^([-.a-z\d]+/)?[^\W_]([-\w.]*[^\W_])?$'))`,message="keys must be those of labels, such as example.org/etcd"
	// +kubebuilder:validation:XValidation:rule=`self.all(k, self[k].size() <= 63 && self[k].matches(r'^[-\w.]*$'))`,message="values must be those of labels, such as pool-1"
	// +optional
	NodeSelector map[string]string `json:"nodeSelector,omitempty"`

	// Version of etcd for all members. It is changed one member at a time. If it is not
	// set, the members keep the version that they run.
	//
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule=`self.matches(r'^3\.(5|6|7)\.(0|[1-9][0-9]{0,2})$')`,message="must be a version of etcd 3.5, 3.6 or 3.7 with three numbers and no v, such as 3.6.16"
	// +kubebuilder:validation:XValidation:rule="!self.matches('^3[.]5[.][0-9]{1,3}$') || int(self.split('.')[2]) >= 26",message="a version of etcd 3.5 must be 3.5.26 or later, such as 3.5.35, because earlier ones can bring removed members back when they are upgraded"
	// +optional
	Version string `json:"version,omitempty"`

	// Image of etcd for members that are static pods, for example
	// registry.k8s.io/etcd:3.6.16-0. It must have the given version, at /usr/local/bin/etcd.
	// It is changed one member at a time, when every such node has the image; nothing is
	// pulled. Without it, and for members that are systemd units or processes of their
	// agent, etcd comes from the node's own disk.
	//
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule=`self.matches(r'^[a-z0-9][a-z0-9._:/-]*(:[A-Za-z0-9_][A-Za-z0-9._-]*)?(@sha256:[0-9a-f]{64})?$')`,message="must be the name of an image, such as example.org/etcd:3.6.16"
	// +optional
	Image string `json:"image,omitempty"`

	// Paused makes the operator only observe and report. It changes nothing.
	//
	// +optional
	Paused bool `json:"paused,omitempty"`

	// Settings of etcd. They are changed one member at a time. The members keep what is not
	// set here.
	//
	// +optional
	Settings *Settings `json:"settings,omitempty"`

	// Recovery after a majority of the voters is lost.
	//
	// +kubebuilder:default={quorumLoss: Manual}
	// +optional
	Recovery Recovery `json:"recovery,omitempty"`

	// Backup of every log entry outside of the nodes. If it is not set, the agents keep what
	// they have stored, from `bootstrap archive set` for example.
	//
	// +optional
	Backup *Backup `json:"backup,omitempty"`

	// Replacement of a member whose node is lost.
	//
	// +kubebuilder:default={policy: OnProof}
	// +optional
	Replacement Replacement `json:"replacement,omitempty"`
}

// Settings are etcd's, the same on every member.
//
// +kubebuilder:validation:XValidation:rule="!has(self.electionMillis) || !has(self.heartbeatMillis) || self.electionMillis >= 5 * self.heartbeatMillis",message="electionMillis must be at least five times heartbeatMillis, such as 1000 and 100, or etcd does not start"
type Settings struct {
	// HeartbeatMillis is the interval of the leader's heartbeats, in milliseconds.
	//
	// +kubebuilder:validation:Minimum=10
	// +kubebuilder:validation:Maximum=10000
	// +optional
	HeartbeatMillis *int32 `json:"heartbeatMillis,omitempty"`

	// ElectionMillis is how long followers wait for the leader before they elect another, in
	// milliseconds.
	//
	// +kubebuilder:validation:Minimum=50
	// +kubebuilder:validation:Maximum=50000
	// +optional
	ElectionMillis *int32 `json:"electionMillis,omitempty"`

	// Quota is the size of the database at which etcd accepts no more writes.
	//
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:XValidation:rule="isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('64Mi')) >= 0 && quantity(string(self)).compareTo(quantity('32Gi')) <= 0",message="must be a size between 64Mi and 32Gi, such as 8Gi"
	// +optional
	Quota *resource.Quantity `json:"quota,omitempty"`

	// SnapshotCount is the number of log entries after which etcd compacts raft's log.
	//
	// +kubebuilder:validation:Minimum=100
	// +kubebuilder:validation:Maximum=1000000
	// +optional
	SnapshotCount *int32 `json:"snapshotCount,omitempty"`

	// ExtraArgs are further arguments of etcd, each --name=value. Only flags that
	// tune one member can be named: auto-compaction-mode, auto-compaction-retention,
	// backend-batch-interval, backend-batch-limit, backend-bbolt-freelist-type,
	// compact-hash-check-time, compaction-batch-limit, compaction-sleep-interval,
	// corrupt-check-time, grpc-keepalive-interval, grpc-keepalive-min-time,
	// grpc-keepalive-timeout, log-format, log-level, max-concurrent-streams,
	// max-request-bytes, max-snapshots, max-txn-ops, max-wals, metrics,
	// warning-apply-duration, warning-unary-request-duration,
	// watch-progress-notify-interval, and of etcd 3.5
	// experimental-compaction-batch-limit, experimental-compaction-sleep-interval,
	// experimental-corrupt-check-time, experimental-initial-corrupt-check,
	// experimental-warning-apply-duration, experimental-watch-progress-notify-interval.
	// The agents refuse a flag that this version does not know.
	//
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=256
	// +kubebuilder:validation:items:XValidation:rule=`self.matches(r'^--[a-z0-9-]+=\S+$')`,message="must be a flag with its value and no blank, such as --log-level=debug"
	// +kubebuilder:validation:items:XValidation:rule="self.split('=')[0] in ['--auto-compaction-mode', '--auto-compaction-retention', '--backend-batch-interval', '--backend-batch-limit', '--backend-bbolt-freelist-type', '--compact-hash-check-time', '--compaction-batch-limit', '--compaction-sleep-interval', '--corrupt-check-time', '--experimental-compaction-batch-limit', '--experimental-compaction-sleep-interval', '--experimental-corrupt-check-time', '--experimental-initial-corrupt-check', '--experimental-warning-apply-duration', '--experimental-watch-progress-notify-interval', '--grpc-keepalive-interval', '--grpc-keepalive-min-time', '--grpc-keepalive-timeout', '--log-format', '--log-level', '--max-concurrent-streams', '--max-request-bytes', '--max-snapshots', '--max-txn-ops', '--max-wals', '--metrics', '--warning-apply-duration', '--warning-unary-request-duration', '--watch-progress-notify-interval']",message="only flags that tune one member may be set, such as --log-level=debug; kubectl explain etcdcluster.spec.settings.extraArgs lists them, and heartbeatMillis, electionMillis, quota and snapshotCount are fields of their own"
	// +kubebuilder:validation:XValidation:rule="self.all(x, self.exists_one(y, y.split('=')[0] == x.split('=')[0]))",message="must have each flag once, such as one --log-level"
	// +listType=atomic
	// +optional
	ExtraArgs []string `json:"extraArgs,omitempty"`
}

// QuorumLossPolicy says who decides about a new seed.
//
// +kubebuilder:validation:Enum=Manual;Automatic
type QuorumLossPolicy string

// The policies.
const (
	QuorumLossManual    QuorumLossPolicy = "Manual"
	QuorumLossAutomatic QuorumLossPolicy = "Automatic"
)

// Recovery after quorum loss.
//
// +kubebuilder:validation:XValidation:rule="!has(self.after) || (has(self.quorumLoss) && self.quorumLoss == 'Automatic')",message="after belongs to quorumLoss: Automatic, such as {quorumLoss: Automatic, after: 90s}"
type Recovery struct {
	// QuorumLoss is Manual or Automatic. Manual waits for a person. With Automatic the agents
	// recover by themselves if every voter's agent proves the loss and no write is known to
	// be lost. You accept that the remaining log may lack the last writes.
	//
	// +kubebuilder:default=Manual
	// +optional
	QuorumLoss QuorumLossPolicy `json:"quorumLoss,omitempty"`

	// After is how long the proof must hold before the agents recover.
	//
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]+([.][0-9]+)?(ms|s|m|h))+$') && duration(self) <= duration('168h')",message="must be a duration such as 90s or 2m30s, a week at most"
	// +optional
	After *metav1.Duration `json:"after,omitempty"`
}

// ReplacementPolicy says what counts as loss of a node.
//
// +kubebuilder:validation:Enum=OnProof;AfterSilence
type ReplacementPolicy string

// The policies.
const (
	ReplaceOnProof      ReplacementPolicy = "OnProof"
	ReplaceAfterSilence ReplacementPolicy = "AfterSilence"
)

// Replacement of members.
//
// +kubebuilder:validation:XValidation:rule="has(self.silentFor) == (has(self.policy) && self.policy == 'AfterSilence')",message="silentFor is needed with policy: AfterSilence, and only there, such as {policy: AfterSilence, silentFor: 10m}"
type Replacement struct {
	// Policy is OnProof or AfterSilence. With OnProof a member is replaced if its Node was
	// deleted, or its agent proves that the data is lost. Silence is no proof. With
	// AfterSilence a node also counts as lost after it was silent for silentFor, if etcd has
	// a quorum, every other member is healthy, and another node can take the place.
	//
	// +kubebuilder:default=OnProof
	// +optional
	Policy ReplacementPolicy `json:"policy,omitempty"`

	// SilentFor is how long a node is silent before it counts as lost.
	//
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]+([.][0-9]+)?(ms|s|m|h))+$') && duration(self) >= duration('10s') && duration(self) <= duration('168h')",message="must be a duration such as 90s or 2m30s, from ten seconds to a week"
	// +optional
	SilentFor *metav1.Duration `json:"silentFor,omitempty"`
}
