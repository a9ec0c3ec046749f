//go:build cases || sweep

package operatorcases

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/lab"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
	"github.com/etcd-selfhost/etcd-selfhost/test/rig"
)

// quietPace is between the writes of days that mostly wait, and run beside each other.
const quietPace = 200 * time.Millisecond

// scene is a part of a day. Each begins where the one before ended.
type scene struct {
	name string
	do   func(context.Context, *day)
}

func (d *day) play(ctx context.Context, scenes []scene) {
	for _, s := range scenes {
		d.t.Log("scene:", s.name)
		began := time.Now()
		s.do(ctx, d)
		d.t.Logf("took %.0f s", time.Since(began).Seconds())
	}
}

func (d *day) kubectl(args ...string) string {
	d.t.Helper()
	out, err := d.k.Kubectl("", args...)
	if err != nil {
		d.t.Fatalf("kubectl %q: %v\n%s", args, err, out)
	}
	return out
}

func (d *day) create(object string) {
	d.t.Helper()
	if out, err := d.k.Kubectl(object, "create", "-f", "-"); err != nil {
		d.t.Fatalf("%v\n%s", err, out)
	}
}

// condition waits for one whose message has all parts, and returns the message.
func (d *day) condition(kind string, status metav1.ConditionStatus, parts ...string) (message string) {
	d.t.Helper()
	d.k.Await("etcd", slow, fmt.Sprintf("%s=%s with %q", kind, status, parts), func(c *v1alpha1.EtcdCluster) bool {
		cond := meta.FindStatusCondition(c.Status.Conditions, kind)
		if cond == nil || cond.Status != status || cond.ObservedGeneration != c.Generation {
			return false
		}
		message = cond.Message
		return !slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(message, p) })
	})
	return message
}

// asTold runs each kubectl command of a message.
func (d *day) asTold(message string) {
	d.t.Helper()
	told := regexp.MustCompile(`kubectl ([^)]+)`).FindAllStringSubmatch(message, -1)
	if told == nil {
		d.t.Fatalf("no command in %q", message)
	}
	for _, m := range told {
		d.kubectl(strings.Fields(m[1])...)
	}
}

// edit changes the object in a way that changes no member, and returns its generation.
func (d *day) edit() int64 {
	d.t.Helper()
	c := d.k.Await("etcd", slow, "the object", func(*v1alpha1.EtcdCluster) bool { return true })
	d.k.Patch("etcd", fmt.Sprintf(`{"spec":{"replacement":{"policy":"AfterSilence","silentFor":"100h%ds"}}}`,
		c.Generation))
	return c.Generation + 1
}

// keeps asserts that the operator carries out an edit to its end, and that the members are then the same.
func (d *day) keeps(ctx context.Context, was map[string]wire.ID) {
	d.t.Helper()
	d.edit()
	d.k.Await("etcd", slow, "an edit to be done", says(v1alpha1.ConditionProgressing, "False", "Done"))
	if now := d.seen(ctx); !maps.Equal(now, was) {
		d.t.Fatalf("members %v, were %v", now, was)
	}
}

// runsOn waits until these nodes have the members. They are in the order of their names.
func (d *day) runsOn(nodes ...string) {
	d.t.Helper()
	d.runs(int32(len(nodes)), func(c *v1alpha1.EtcdCluster) bool {
		return slices.EqualFunc(c.Status.Members, nodes, func(m v1alpha1.MemberStatus, n string) bool {
			return m.Name == n
		})
	})
}

// addresses sets the InternalIPs of a Node.
func (d *day) addresses(node string, ips ...string) {
	d.t.Helper()
	var list []string
	for _, ip := range ips {
		list = append(list, `{"type":"InternalIP","address":"`+ip+`"}`)
	}
	d.kubectl("patch", "node", node, "--subresource=status", "--type=merge", "-p",
		`{"status":{"addresses":[`+strings.Join(list, ",")+`]}}`)
}

// nowhere is an address of the lab at which nothing listens.
func (d *day) nowhere() string { return d.Block.IP(190) }

// down ends agent and member of a node, and waits until the operator misses it.
func (d *day) down(n *lab.Node) {
	d.t.Helper()
	rig.Must(d.t, n.Kill("agent"))
	rig.Must(d.t, n.Kill("member"))
	d.condition(v1alpha1.ConditionQuorumHealthy, "False", n.Name)
}

// events are the types of the Events with a reason.
func (d *day) events(reason string) []string {
	d.t.Helper()
	return strings.Fields(d.kubectl("-n", "kube-system", "get", "events", "--field-selector=reason="+reason, "-o",
		"jsonpath={.items[*].type} {.items[*].series.count}"))
}

func (d *day) warnedOnce(reason string) {
	d.t.Helper()
	d.Eventually(slow, "one Warning "+reason, func() (bool, string) {
		got := d.events(reason)
		return slices.Equal(got, []string{"Warning"}), fmt.Sprint(got)
	})
}

// manual is a section of the operator's page.
func manual(t *testing.T, heading string) string {
	page, err := os.ReadFile(filepath.Join(rig.Root(), "docs/reference/operator.md"))
	rig.Must(t, err)
	_, section, found := strings.Cut(string(page), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("the manual has no section %q", heading)
	}
	section, _, _ = strings.Cut(section, "\n## ")
	return section
}
