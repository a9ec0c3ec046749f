//go:build cases || sweep

package operatorcases

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/operator"
	"github.com/etcd-selfhost/etcd-selfhost/test/rig"
)

// quotaDay has a table of etcd binaries that is empty at first.
func quotaDay(t *testing.T, size int32, flags ...string) *day {
	l := rig.New(t, 3, flags...)
	l.EtcdDir = t.TempDir()
	return pacedDay(t, l.Start(), 3, size, 200*time.Millisecond)
}

// No setting shuts out the API for good.
func TestSettingsThatShutOut(t *testing.T) {
	ctx := rig.Context(t, 15*time.Minute)
	d := quotaDay(t, 1, "--quota-bytes", "64Mi")
	d.fillTo(ctx, 49<<20)
	d.k.Patch("etcd", `{"spec":{"size":3,"settings":{"quota":"64Mi"}}}`)
	d.runs(3) // too close for a new quota, but this one is in force
	raisedWithoutAPI(ctx, d)
	refusedBeforehand(d)
	takenBack(d, "ETCD_MAX_REQUEST_BYTES=600000", "request is too large")
	d.end(ctx, anyNumber)
}

// anyNumber of writes fails while NOSPACE is on.
const anyNumber = 1 << 30

// fillTo writes until the database has that size, or its quota.
func (d *day) fillTo(ctx context.Context, size int64) {
	d.t.Helper()
	c, value := d.Client(0), strings.Repeat("x", 128<<10) // larger ones leave many free pages
	for n := d.Led(ctx).LargestDB(); n < size; {
		_, err := c.Put(ctx, fmt.Sprint("/ballast/", n), value)
		if rig.Must(d.t, ctx.Err()); errors.Is(err, rpctypes.ErrNoSpace) {
			return
		}
		if err == nil {
			n += int64(len(value))
		}
	}
}

func raisedWithoutAPI(ctx context.Context, d *day) {
	d.fillTo(ctx, 1<<30)
	var told []string
	d.Eventually(slow, "status to tell the way", func() (bool, string) {
		r := d.Run("status", "--state-dir", d.Nodes[0].StateDir(), "-o", "json")
		told = regexp.MustCompile(`"bootstrap (settings --quota-bytes 2Gi[^"]*)`).FindStringSubmatch(r.Stdout)
		return told != nil, r.String()
	})
	if out, err := d.k.Kubectl("", "create", "configmap", "full"); err == nil {
		d.t.Fatalf("the API takes writes: %s", out)
	}
	if r := d.Run(strings.Fields(told[1])...); r.Code != 0 || !strings.Contains(r.Stdout, "EtcdCluster") {
		d.t.Fatal(r)
	}
	d.k.Patch("etcd", `{"spec":{"settings":{"snapshotCount":20000}}}`) // any other edit does not bring it back
	d.k.Await("etcd", slow, "the old quota to be refused",
		degradedAt(operator.ReasonSettings, "spec.settings.quota is 64Mi", "what the members have (2Gi)"))
	d.k.Patch("etcd", `{"spec":{"settings":{"quota":"2Gi","snapshotCount":null}}}`)
	d.runs(3, func(*v1alpha1.EtcdCluster) bool { return d.args(ctx, "--quota-backend-bytes=2147483648") == 3 })
}

func refusedBeforehand(d *day) {
	was := d.pids(d.t)
	for _, c := range []struct{ settings, object, flag, command string }{
		{`"quota":"65Mi"`, "spec.settings.quota is 65Mi, but the database has", "--quota-bytes=65Mi",
			"--quota-bytes is 65Mi"},
		{`"quota":"2Gi","extraArgs":["--max-request-bytes=1000"]`,
			"max-request-bytes in spec.settings.extraArgs is 1000", "--set=max-request-bytes=1000", "1572864"},
	} {
		d.k.Patch("etcd", `{"spec":{"settings":{`+c.settings+`}}}`)
		d.k.Await("etcd", slow, c.object, degradedAt(operator.ReasonSettings, c.object))
		r := d.Run("settings", "--state-dir", d.Nodes[0].StateDir(), c.flag)
		if r.Code != 3 || !strings.Contains(strings.Join(strings.Fields(r.Stderr), " "), c.command) {
			d.t.Error(r)
		}
	}
	if now := d.pids(d.t); !maps.Equal(now, was) {
		d.t.Errorf("something was restarted: %v, were %v", now, was)
	}
}

// takenBack rolls to a real etcd that has a limit in its environment, where nobody can know of it.
func takenBack(d *day, limit, words string) {
	script := fmt.Sprintf("#!/bin/bash\n%s exec -a \"$0\" %q \"$@\"\n", limit, rig.Etcd(d.t, "v3.7.3", "etcd"))
	rig.Must(d.t, os.MkdirAll(filepath.Join(d.EtcdDir, "3.7.3"), 0o755))
	rig.Must(d.t, os.WriteFile(filepath.Join(d.EtcdDir, "3.7.3", "etcd"), []byte(script), 0o755))
	since := time.Now()
	d.k.Patch("etcd", `{"spec":{"version":"3.7.3","settings":{"extraArgs":["--max-wals=6"]}}}`)
	d.k.Await("etcd", slow, "the roll to be taken back", degradedAt("RollFailed", words, "what it ran before"))
	if rolled, back := d.did(since, "RollMember"), d.did(since, "RollBackMember"); len(rolled) != 1 ||
		!maps.Equal(rolled, back) {
		d.t.Errorf("rolled %v, rolled back %v; one member is right", rolled, back)
	}
}
