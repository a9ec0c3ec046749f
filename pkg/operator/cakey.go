package operator

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
)

// caKeySafe counts for neither Ready nor Degraded: etcd serves without the key, and whoever waits for a
// rollout must not be held up by it.
func (t *turn) caKeySafe() (kind string, st metav1.ConditionStatus, reason, message string) {
	kind = v1alpha1.ConditionCAKeySafe
	if r, m, ok := t.unseen(); ok {
		return kind, metav1.ConditionUnknown, r, m
	}
	k := t.view.CAKeySafe()
	return kind, metav1.ConditionStatus(k.Status), k.Reason, k.Text
}
