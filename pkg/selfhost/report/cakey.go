package report

import (
	"slices"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot/advice"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
)

// caKeyCondition is none of the faults: etcd serves without the key, and `status --wait` has to end
// after the repair that follows the loss of its holder.
func caKeyCondition(v *driver.View) []Condition {
	k := v.CAKeySafe()
	if k.Status == "True" || !slices.ContainsFunc(v.Nodes, func(n driver.NodeView) bool { return n.CAKey() != "" }) {
		return nil
	}
	return []Condition{{"CAKeySafe", k.Status, k.Text}}
}

// caKeyAdvice keeps a status whose cluster can sign nothing from ending with "nothing".
func caKeyAdvice(v *driver.View) []advice.Advice {
	if v.CAKeySafe().Reason != driver.ReasonCAKeyLost {
		return nil
	}
	return []advice.Advice{{Situation: driver.ReasonCAKeyLost, Need: advice.Nothing,
		Text: "No node has the CA's key. Follow docs/runbooks/ca-key.md before a node has to join or a " +
			"certificate ends."}}
}
