package operator

import (
	"cmp"
	"fmt"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/refusals"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Reasons of the operator's own, beside the planner's names of steps and
// refusals (docs/reference/operator.md).
const (
	ReasonPaused          = "Paused"
	ReasonSpecFromThePast = "SpecFromThePast"
	ReasonNotFromThePast  = "NotFromThePast"
	ReasonAccepted        = "Accepted"
	ReasonOtherCluster    = "OtherCluster"
	ReasonNodesClaimed    = "NodesClaimed"
	ReasonNotEnoughNodes  = "NotEnoughNodes"
	ReasonNodeAddress     = "NodeAddress"
	ReasonSettings        = "ImpossibleSettings"
	ReasonNoAgents        = "NoAgents"
	ReasonNoCertificate   = "NoCertificate"
	ReasonRunFailed       = "RunFailed"
	ReasonDeleted         = "Deleted"
	ReasonAsExpected      = "AsExpected"
	ReasonAllVotersServe  = "AllVotersServe"
	ReasonQuorumHeld      = "QuorumHeld"
	ReasonQuorumUnknown   = "QuorumUnknown"
	ReasonVotersMissing   = "VotersMissing"
	ReasonSeed            = "Seed"
	ReasonSlowFsync       = "SlowFsync"
)

// Refusal is the operator's no to an object. Nothing of the object is obeyed
// while it stands; the stored spec stays in force, unless Total.
type Refusal struct {
	Name, Node, Found, Want string
	// Total: the agents may not even be driven towards what they store.
	Total bool
}

func (r *Refusal) String() string { return refusals.Text(r.Name, r.Node, r.Found, r.Want) }

// impossible refuses a version or settings that the members cannot be brought to:
// what is in force stays in force, and the agents are told nothing of it.
func impossible(v *driver.View) *Refusal {
	w := v.Wanted()
	if w == nil {
		return nil
	}
	if r := pivot.VersionProblem(w.EtcdVersion, v.State.ClusterVersion, versions(v)); r != nil {
		return &Refusal{Name: r.Name, Found: r.Found, Want: r.Want}
	}
	p := v.Impossible(*w)
	if v.Spec != nil {
		p = cmp.Or(v.Spec.UndoneBy(w.Settings), p)
	}
	if p == nil {
		return nil
	}
	field := cmp.Or(settingFields[p.Flag], p.Flag+" in spec.settings.extraArgs")
	return &Refusal{Name: ReasonSettings, Found: p.Found(field), Want: p.Want}
}

// settingFields are the object's names for etcd's flags.
var settingFields = map[string]string{
	wire.FlagQuota:         "spec.settings.quota",
	wire.FlagHeartbeat:     "spec.settings.heartbeatMillis",
	wire.FlagElection:      "spec.settings.electionMillis",
	wire.FlagSnapshotCount: "spec.settings.snapshotCount",
}

// otherCluster refuses agents that are not those of the cluster that this API
// belongs to, before anything is done: the record of where their spec came from
// names another API, or the object's own status another etcd of the same epoch,
// or of a later one. All of it Total.
func otherCluster(c *v1alpha1.EtcdCluster, api string, v *driver.View) *Refusal {
	if v.Spec != nil && v.Spec.Source != nil && v.Spec.Source.Cluster != api {
		return &Refusal{Name: ReasonOtherCluster, Total: true,
			Found: fmt.Sprintf("the agents belong to the API whose kube-system has UID %s, and here it has UID %s",
				v.Spec.Source.Cluster, api),
			Want: "the kubeconfig and the driver certificate of one cluster"}
	}
	seen := uint64(c.Status.Epoch)
	if seen == 0 || v.Epoch.Number == 0 {
		return nil
	}
	id := v.Epoch.ClusterID.String()
	if v.Epoch.Number < seen || v.Epoch.Number == seen && v.Epoch.ClusterID != 0 && c.Status.ClusterID != "" &&
		c.Status.ClusterID != id {
		return &Refusal{Name: ReasonOtherCluster, Total: true,
			Found: fmt.Sprintf("the agents have epoch %d of cluster %s, and this object has seen epoch %d of "+
				"cluster %s", v.Epoch.Number, id, seen, c.Status.ClusterID),
			Want: "the agents of the etcd that stores this API's objects"}
	}
	return nil
}

// claimed refuses the younger of two objects that ask for one node.
func claimed(c *v1alpha1.EtcdCluster, mine []wire.NodeRef, older []claim) *Refusal {
	for _, o := range older {
		for _, n := range mine {
			if o.nodes[n.Name] {
				return &Refusal{Name: ReasonNodesClaimed, Node: n.Name, Total: true,
					Found: "EtcdCluster " + o.name + " is older and has this node",
					Want:  "one EtcdCluster for each node. You can delete " + c.Name + ", which stops no etcd"}
			}
		}
	}
	return nil
}

// claim is what an older object asked for.
type claim struct {
	name  string
	nodes map[string]bool
}

func plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
