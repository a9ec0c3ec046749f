//go:build cases || sweep

package operatorcases

import (
	"fmt"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/test/rig"
)

// P3: a silent node is replaced only where a person declared it, and not before.
func TestSilentNode(t *testing.T) {
	ctx := rig.Context(t, 15*time.Minute)
	d := dayOn(t, rig.Up(t, 4), 4, 3)
	was := d.seen(ctx)

	const silentFor = 20 * time.Second
	gone := d.Nodes[1]
	rig.Must(t, gone.Kill("agent"))
	rig.Must(t, gone.Kill("member"))
	dead := time.Now()
	d.unchanged(ctx, 8*time.Second, was, "nobody declared that silence counts")
	d.k.Patch("etcd", fmt.Sprintf(`{"spec":{"replacement":{"policy":"AfterSilence","silentFor":"%ds"}}}`,
		int(silentFor.Seconds())))
	d.unchanged(ctx, time.Until(dead.Add(silentFor-time.Second)), was, "it has not been silent for so long")
	d.runs(3, func(c *v1alpha1.EtcdCluster) bool {
		for _, m := range c.Status.Members {
			if m.Node == gone.Name {
				return false
			}
		}
		return true
	})
	t.Logf("%s replaced %.1f s after it fell silent, declared were %s", gone.Name, time.Since(dead).Seconds(),
		silentFor)
	d.end(ctx, 40)
}
