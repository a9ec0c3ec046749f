package driver

import (
	"strings"
	"testing"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

func TestWhyUnfit(t *testing.T) {
	v := &View{Epoch: wire.Epoch{Number: 1, ClusterID: 7}, Spec: &wire.Spec{EtcdVersion: "3.7.3"}}
	lacks := []string{"it lacks that etcd"}
	for name, c := range map[string]struct {
		obs   wire.Observation
		class wire.Class
		want  string
	}{
		"a good node":     {class: wire.ClassAbsent},
		"another cluster": {wire.Observation{Epoch: wire.Epoch{Number: 1, ClusterID: 8}}, wire.ClassAbsent, "belongs"},
		"foreign data":    {class: wire.ClassForeign, want: "data directory"},
		"a full disk":     {wire.Observation{Disk: wire.Disk{TotalBytes: 1 << 30}}, wire.ClassAbsent, "no room"},
		"the wanted etcd": {wire.Observation{Spec: v.Spec, Unfit: lacks}, wire.ClassAbsent, lacks[0]},
		"an etcd that is no longer wanted": {wire.Observation{Spec: &wire.Spec{EtcdVersion: "3.6.16"}, Unfit: lacks},
			wire.ClassAbsent, ""},
	} {
		c.obs.Slots = []wire.SlotStatus{{Slot: wire.SlotMember, Class: c.class,
			Process: wire.Process{State: wire.ProcDown}}}
		got := new(Driver).WhyUnfit(t.Context(), v, NodeView{Obs: &c.obs})
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
