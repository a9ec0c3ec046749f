package report

import (
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
)

// operatorConditions say what hinders the operator, once for each reason.
func operatorConditions(v *driver.View) (out []Condition) {
	said := map[string]bool{}
	for _, n := range v.Nodes {
		if n.Obs == nil {
			continue
		}
		for _, h := range n.Obs.Operator {
			if !said[h.Reason] {
				said[h.Reason] = true
				out = append(out, Condition{"OperatorHindered", "True", h.Reason + ": " + h.Text})
			}
		}
	}
	return out
}
