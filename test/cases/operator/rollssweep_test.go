//go:build sweep

package operatorcases

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/pivot"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/driver"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/test/rig"
)

func TestSweepTwoMinorsAlone(t *testing.T) { twoMinors(t, 1, 1, map[string]int{"cp-1": 2}) }

func TestSweepTwoMinorsOfThree(t *testing.T) {
	twoMinors(t, 3, 3, map[string]int{"cp-1": 2, "cp-2": 2, "cp-3": 2})
}

// The only member raises NOSPACE at its first write. That the operator can report it shows that the alarm is gone.
func TestSweepAlarmOfTheFirstMember(t *testing.T) {
	takenBack(quotaDay(t, 1), "ETCD_QUOTA_BACKEND_BYTES=1000", "database space exceeded")
}

// The database outgrows a lower quota when one member of three has it.
func TestSweepQuotaReachedMidway(t *testing.T) {
	ctx := rig.Context(t, 15*time.Minute)
	d := quotaDay(t, 3)
	d.op.Stop(t) // only a driver of the test's own can be held between two members
	first := ""
	stop := func(s pivot.Step) error {
		if first = s.Node; s.Kind == pivot.RollMember {
			return driver.ErrStopped
		}
		return nil
	}
	roller, release, err := d.Nodes[0].Driver("test", driver.Config{Nodes: d.Refs(), AfterStep: stop})
	rig.Must(t, err)
	_, err = roller.Run(ctx, wire.Spec{Settings: wire.Settings{QuotaBytes: 32 << 20}}, nil)
	if release(); !errors.Is(err, driver.ErrStopped) {
		t.Fatal(err)
	}
	d.Eventually(slow, "it to pass its trial", func() (bool, string) {
		sl := d.Led(ctx).State.Node(first).Member
		return sl.Proc == pivot.Serving && !sl.OnTrial, fmt.Sprint(sl)
	})
	d.fillTo(ctx, 1<<30)
	goesOn := func() {
		t.Helper()
		r := d.Run("pivot", "--state-dir", d.Nodes[0].StateDir())
		if !strings.Contains(r.Stderr, "RollFailed") || !strings.Contains(r.Stderr, "RollUnfit") {
			t.Fatal(r)
		}
		if n, all := d.args(ctx, "--quota-backend-bytes=33554432"), d.seen(ctx); n != 0 || len(all) != 3 {
			t.Fatalf("%d members of %v have the low quota", n, all)
		}
		d.k.Patch("etcd", fmt.Sprintf(`{"metadata":{"annotations":{"written":"%d"}}}`, time.Now().UnixNano()))
	}
	goesOn()
	d.LoseDirectory(d.Nodes[(d.node(first)+1)%3])
	goesOn() // the stored quota neither keeps a member from being replaced, nor reaches the new one
	d.end(ctx, anyNumber)
}
