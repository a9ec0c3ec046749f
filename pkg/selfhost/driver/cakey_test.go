package driver

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

func TestCAKeySafe(t *testing.T) {
	for states, want := range map[string]string{
		"held":                   "True CAKeyHeld",
		"held,held,":             "True CAKeyHeld",
		"external,external,":     "True CAElsewhere",
		"held,absent,declined":   "False OneCAKey only cp-1 has the CA's key; run `bootstrap pki share-key` there",
		"held,declined,declined": "`bootstrap pki share-key cp-2`",
		"held,external":          "False OneCAKey",
		"absent":                 "False CAKeyLost",
		"external,declined":      "False CAKeyLost",
		"new,held,held":          "False NewCAUnused",
		",absent,absent":         "Unknown CAKeyUnknown it is not known whether the CA's key is on cp-1",
		",":                      "Unknown",
	} {
		v := &View{Nodes: []NodeView{{Ref: wire.NodeRef{Name: "left"}, Obs: &wire.Observation{CAKey: wire.CAKeyHeld}}}}
		for i, s := range strings.Split(states, ",") {
			name := fmt.Sprint("cp-", i+1)
			v.State.Want.Nodes = append(v.State.Want.Nodes, name)
			v.Nodes = append(v.Nodes, NodeView{Ref: wire.NodeRef{Name: name},
				Obs: &wire.Observation{CAKey: wire.CAKeyState(s)}})
		}
		if got := fmt.Sprint(v.CAKeySafe()); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", states, got, want)
		}
	}
}
