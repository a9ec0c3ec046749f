package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Backup names the archive to which the agents upload every entry of etcd's log.
// The credentials are on each node, never in this object.
type Backup struct {
	// URL of the archive: s3://BUCKET/PREFIX?region=R&endpoint=URL&ca=FILE, or
	// file:///DIR, a directory that every control-plane node mounts. If it is empty, nothing
	// is uploaded.
	//
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:XValidation:rule=`self.matches(r'^(s3://[^@\s]+|file:///[^\s]+)?$')`,message="must be a URL without a blank or a password, such as s3://bucket/prefix or file:///mnt/backup"
	// +optional
	URL string `json:"url,omitempty"`

	// ShipEvery is how often the log is uploaded. The default is every second.
	//
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]+([.][0-9]+)?(ms|s|m|h))+$') && duration(self) >= duration('100ms') && duration(self) <= duration('1h')",message="must be a duration such as 1s, from 100ms to 1h"
	// +optional
	ShipEvery *metav1.Duration `json:"shipEvery,omitempty"`

	// FullEvery is how often a full snapshot is taken. The default is every day.
	//
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]+([.][0-9]+)?(ms|s|m|h))+$') && duration(self) >= duration('1m') && duration(self) <= duration('8760h')",message="must be a duration such as 6h, from one minute to a year"
	// +optional
	FullEvery *metav1.Duration `json:"fullEvery,omitempty"`

	// VerifyEvery is how often the archive is tested by restoring it. The default is every day.
	//
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]+([.][0-9]+)?(ms|s|m|h))+$') && duration(self) >= duration('1m') && duration(self) <= duration('8760h')",message="must be a duration such as 24h, from one minute to a year"
	// +optional
	VerifyEvery *metav1.Duration `json:"verifyEvery,omitempty"`

	// Retention says what is kept. By default everything is kept.
	//
	// +optional
	Retention *Retention `json:"retention,omitempty"`

	// Encryption of the archive.
	//
	// +optional
	Encryption *Encryption `json:"encryption,omitempty"`
}

// Retention says what is kept. Data that no rule keeps is deleted.
type Retention struct {
	// Window is how far back every moment can be restored.
	//
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]+([.][0-9]+)?(ms|s|m|h))+$') && duration(self) <= duration('87600h')",message="must be a duration such as 168h, ten years at most"
	// +optional
	Window *metav1.Duration `json:"window,omitempty"`

	// Hourly keeps one full snapshot for each of this many hours.
	//
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10000
	// +optional
	Hourly int32 `json:"hourly,omitempty"`

	// Daily keeps one full snapshot for each of this many days.
	//
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10000
	// +optional
	Daily int32 `json:"daily,omitempty"`

	// Weekly keeps one full snapshot for each of this many weeks.
	//
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10000
	// +optional
	Weekly int32 `json:"weekly,omitempty"`
}

// Encryption of the archive.
type Encryption struct {
	// Recipients are age public keys. Whoever has the secret key of one of them can
	// restore. No node has such a key.
	//
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=2048
	// +kubebuilder:validation:items:XValidation:rule=`self.matches(r'^age1[0-9a-z]+$')`,message="must be a public key that begins with age1, such as age-keygen -y prints"
	// +listType=atomic
	// +optional
	Recipients []string `json:"recipients,omitempty"`
}

// BackupStatus says how far the archive is.
type BackupStatus struct {
	// Node that uploads.
	//
	// +optional
	Node string `json:"node,omitempty"`

	// LastFull is when the last full snapshot was written.
	//
	// +optional
	LastFull *metav1.Time `json:"lastFull,omitempty"`

	// ShippedIndex is the last raft entry in the archive.
	//
	// +optional
	ShippedIndex int64 `json:"shippedIndex,omitempty"`

	// ShippedRevision is the last revision known to be in the archive.
	//
	// +optional
	ShippedRevision int64 `json:"shippedRevision,omitempty"`

	// LagSeconds is the age of the oldest entry that is not in the archive yet.
	//
	// +optional
	LagSeconds int64 `json:"lagSeconds"`

	// LastVerified is when a restore of the archive last succeeded.
	//
	// +optional
	LastVerified *metav1.Time `json:"lastVerified,omitempty"`
}

// EtcdSnapshot orders one full snapshot in the archive, to be taken now. It is taken
// once. If the object returns with restored data, no new snapshot is taken, and its status
// says what became of the first one.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Namespaced,shortName=etcdsnap,categories=control-plane
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Revision",type=integer,JSONPath=`.status.revision`,description="etcd revision of the snapshot"
// +kubebuilder:printcolumn:name="Taken",type=date,JSONPath=`.status.time`
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.message`
type EtcdSnapshot struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +kubebuilder:default={}
	// +optional
	Spec EtcdSnapshotSpec `json:"spec,omitempty"`
	// +optional
	Status EtcdSnapshotStatus `json:"status,omitempty"`
}

// EtcdSnapshotList is a list of them.
//
// +kubebuilder:object:root=true
type EtcdSnapshotList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []EtcdSnapshot `json:"items"`
}

// EtcdSnapshotSpec names the cluster. It cannot be changed.
//
// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="a snapshot is taken once; create another EtcdSnapshot for the next one"
type EtcdSnapshotSpec struct {
	// Cluster is the name of the EtcdCluster. If it is not set, the oldest one is used.
	//
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Cluster string `json:"cluster,omitempty"`
}

// SnapshotPhase is what has become of an EtcdSnapshot.
type SnapshotPhase string

// The phases.
const (
	SnapshotPending SnapshotPhase = "Pending" // asked for, or tried again
	SnapshotTaken   SnapshotPhase = "Taken"   // in the archive, read back and whole
)

// EtcdSnapshotStatus tells whether the snapshot was taken.
type EtcdSnapshotStatus struct {
	// Phase is Pending until the snapshot is in the archive and was read back, then Taken.
	//
	// +optional
	Phase SnapshotPhase `json:"phase,omitempty"`
	// Message says why the snapshot is not taken yet.
	//
	// +optional
	Message string `json:"message,omitempty"`
	// Time at which the snapshot was taken.
	//
	// +optional
	Time *metav1.Time `json:"time,omitempty"`
	// Revision of etcd, read from the snapshot itself.
	//
	// +optional
	Revision int64 `json:"revision,omitempty"`
	// Index of the last raft entry in the snapshot.
	//
	// +optional
	Index int64 `json:"index,omitempty"`
	// Object is the name of the snapshot in the archive.
	//
	// +optional
	Object string `json:"object,omitempty"`
	// Bytes is its size in the archive.
	//
	// +optional
	Bytes int64 `json:"bytes,omitempty"`
}
