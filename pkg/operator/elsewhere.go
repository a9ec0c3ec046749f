package operator

import (
	"context"
	"errors"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/fields"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
)

// ReasonWrongNamespace is that of an object outside of the operator's namespace.
const ReasonWrongNamespace = "WrongNamespace"

// answerElsewhere tells objects in other namespaces that nobody follows them. One that has a status from an
// operator of its own namespace is left alone.
func (o *Operator) answerElsewhere(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	others := client.MatchingFieldsSelector{Selector: fields.OneTermNotEqualSelector("metadata.namespace",
		o.cfg.Namespace)}
	refusal := func(object client.Object) *Refusal {
		return &Refusal{Name: ReasonWrongNamespace, Total: true, Found: "the namespace " + object.GetNamespace(),
			Want: "metadata.namespace: " + o.cfg.Namespace}
	}
	var clusters v1alpha1.EtcdClusterList
	var snapshots v1alpha1.EtcdSnapshotList
	errs := []error{o.api.List(ctx, &clusters, others), o.api.List(ctx, &snapshots, others)}
	for i := range clusters.Items {
		c := &clusters.Items[i]
		ready := meta.FindStatusCondition(c.Status.Conditions, v1alpha1.ConditionReady)
		if c.Status.Phase == "" || ready != nil && ready.Reason == ReasonWrongNamespace &&
			c.Status.ObservedGeneration != c.Generation {
			errs = append(errs, o.writeStatus(ctx, &engine{}, &turn{object: c, refusal: refusal(c)}))
		}
	}
	for i := range snapshots.Items {
		if s := &snapshots.Items[i]; s.Status.Phase == "" {
			before := client.MergeFrom(s.DeepCopy())
			s.Status = v1alpha1.EtcdSnapshotStatus{Phase: v1alpha1.SnapshotPending, Message: refusal(s).String()}
			errs = append(errs, o.api.Status().Patch(ctx, s, before))
		}
	}
	return errors.Join(errs...)
}
