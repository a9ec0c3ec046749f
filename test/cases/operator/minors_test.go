//go:build cases || sweep

package operatorcases

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/operator"
	"github.com/etcd-selfhost/etcd-selfhost/test/rig"
)

// From 3.5 to 3.7 before etcd has taken a snapshot by itself. Two members of 3.7 join while the
// leader's log still has what 3.5 wrote. They get its database, and need no restart.
func TestTwoMinorsInOneDay(t *testing.T) {
	twoMinors(t, 1, 3, map[string]int{"cp-1": 2})
}

func twoMinors(t *testing.T, from, to int32, restarts map[string]int) {
	ctx := rig.Context(t, 10*time.Minute)
	l := rig.New(t, int(to), "--etcd-binary", rig.Etcd(t, "v3.5.35", "etcd"))
	l.EtcdDir = filepath.Dir(filepath.Dir(rig.Etcd(t, "v3.6.16", "etcd")))
	d := pacedDay(t, l.Start(), int(to), from, 200*time.Millisecond)
	at := func(version string) func(*v1alpha1.EtcdCluster) bool {
		return func(c *v1alpha1.EtcdCluster) bool { return c.Status.Version == version }
	}
	since := time.Now()
	d.k.Patch("etcd", `{"spec":{"version":"3.6.16",
		"settings":{"extraArgs":["--experimental-warning-apply-duration=1s"]}}}`)
	d.runs(from, at("3.6.16"))
	if n := d.did(since, "RollMember")["cp-1"]; n != 1 {
		t.Errorf("%d restarts, though 3.6 reads that log", n)
	}

	since = time.Now()
	d.k.Patch("etcd", `{"spec":{"version":"3.7.3"}}`)
	d.k.Await("etcd", slow, "a removed flag to be named",
		degradedAt(operator.ReasonSettings, "--warning-apply-duration in its place"))
	d.k.Patch("etcd", fmt.Sprintf(`{"spec":{"size":%d,"settings":{"extraArgs":["--warning-apply-duration=1s"]}}}`, to))
	d.runs(to, at("3.7.3"))
	if got := d.did(since, "RollMember"); !maps.Equal(got, restarts) {
		t.Errorf("restarts: %v, want %v", got, restarts)
	}
	for _, n := range d.Nodes {
		log, err := os.ReadFile(filepath.Join(n.StateDir(), "logs", "member.log"))
		if rig.Must(t, err); strings.Contains(string(log), "unmarshal should never fail") {
			t.Errorf("%s was started on a log that it cannot read", n.Name)
		}
	}
	d.end(ctx, 60)
}
