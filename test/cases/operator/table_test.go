//go:build cases || sweep

package operatorcases

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/operator"
	"github.com/etcd-selfhost/etcd-selfhost/test/rig"
)

// The rows of the manual's table, done to three members of an object without a size.
func TestWhatIsDoneToANode(t *testing.T) {
	t.Parallel()
	scenes := []scene{
		{"cordon or drain a Node", harmless(drained)},
		{"remove the label of a Node", harmless(labelRemoved)},
		{"remove the labels of all Nodes", harmless(allLabelsRemoved)},
		{"delete a Node whose machine runs", harmless(deletedWhileItRuns)},
		{"register a Node again", harmless(registeredAgain)},
		{"change the address of a Node", harmless(addressChanged)},
		{"put another address of a Node first", harmless(otherAddressFirst)},
		{"delete a Node while its machine reboots", deletedWhileItReboots},
		{"rename a Node", renamed},
		{"remove a label beside a spare", labelRemovedBesideASpare},
		{"give the address of a deleted Node to a new machine", addressInherited},
		{"create an object in another namespace", harmless(inAnotherNamespace)},
		{"delete the namespace", namespaceDeleted},
		{"delete the object", harmless(objectDeleted)},
		{"delete the CRD", harmless(crdDeleted)},
	}
	rows := regexp.MustCompile(`(?m)^\| (.*?) \|`).FindAllStringSubmatch(
		manual(t, "What is done to a Node or the object"), -1)[1:]
	if !slices.EqualFunc(rows, scenes, func(row []string, s scene) bool { return row[1] == s.name }) {
		t.Fatalf("the manual has other rows than this test: %q", rows)
	}
	ctx := rig.Context(t, 20*time.Minute)
	d := pacedDay(t, rig.Up(t, 4), 3, 3, quietPace)
	d.k.Patch("etcd", `{"spec":{"size":null}}`)
	d.play(ctx, scenes)
	d.end(ctx, 60)
}

// harmless is a scene after which the members are the same, and the operator works.
func harmless(do func(*day)) func(context.Context, *day) {
	return func(ctx context.Context, d *day) {
		was := d.seen(ctx)
		do(d)
		d.keeps(ctx, was)
	}
}

func drained(d *day) { d.kubectl("drain", "cp-2") }

func labelRemoved(d *day) {
	d.label("cp-3", false)
	d.condition(v1alpha1.ConditionDegraded, "True", "NotEnoughNodes", "cp-3 keeps its member")
	d.warnedOnce(operator.ReasonNotEnoughNodes)
}

func allLabelsRemoved(d *day) {
	d.kubectl("label", "nodes", "cp-1", "cp-2", operator.ControlPlaneLabel+"-")
	d.op.Stop(d.t)
	d.edit()
	d.op = d.k.StartOperator(2, d.kubeconfig)
	d.runs(3)
	d.asTold(d.condition(v1alpha1.ConditionDegraded, "True", "cp-1 keeps", "cp-2 keeps", "cp-3 keeps"))
	d.condition(v1alpha1.ConditionReady, "True")
}

func deletedWhileItRuns(d *day) {
	d.k.DeleteNode("cp-3")
	d.condition(v1alpha1.ConditionDegraded, "True", "cp-3 keeps its member, though its Node was deleted")
	rig.Must(d.t, d.Nodes[2].Kill("agent"))
	d.condition(v1alpha1.ConditionDegraded, "True", "NodeSilent on cp-3")
	rig.Must(d.t, d.Nodes[2].StartAgent())
}

// register makes a Node as a kubelet does, without the label.
func (d *day) register(i int) {
	d.create(`{"apiVersion":"v1","kind":"Node","metadata":{"name":"` + d.Nodes[i].Name + `"}}`)
	d.addresses(d.Nodes[i].Name, d.Nodes[i].Ref.Address)
}

func registeredAgain(d *day) {
	d.register(2)
	d.asTold(d.condition(v1alpha1.ConditionDegraded, "True", "cp-3 keeps its member, though its Node lacks a label"))
	d.condition(v1alpha1.ConditionReady, "True")
}

func addressChanged(d *day) {
	d.addresses("cp-3", d.nowhere())
	d.condition(v1alpha1.ConditionNodesUsable, "False", "cp-3", d.Nodes[2].Ref.Address)
}

func otherAddressFirst(d *day) {
	d.addresses("cp-3", d.nowhere(), d.Nodes[2].Ref.Address)
	d.condition(v1alpha1.ConditionNodesUsable, "True")
}

func deletedWhileItReboots(_ context.Context, d *day) {
	d.down(d.Nodes[2])
	d.k.DeleteNode("cp-3")
	d.runsOn("cp-1", "cp-2")
	rig.Must(d.t, d.Nodes[2].StartAgent())
	d.register(2)
	d.asTold(strings.Replace(d.condition(v1alpha1.ConditionUndersized, "True", "With 2 members, 0 may fail"),
		"NAME", "cp-3", 1))
	d.runsOn("cp-1", "cp-2", "cp-3")
}

func renamed(ctx context.Context, d *day) {
	was := d.seen(ctx)
	d.k.AddNodes(3, 4) // a spare, which is not to take its place
	d.k.AddNode("other-name", d.Nodes[2].Ref.Address)
	d.k.DeleteNode("cp-3")
	d.condition(v1alpha1.ConditionNodesUsable, "False", "cp-3 keeps its member", "is cp-3's, expected other-name")
	d.keeps(ctx, was)
	d.k.AddNodes(2, 3)
	d.k.DeleteNode("other-name")
	d.keeps(ctx, was)
}

func labelRemovedBesideASpare(_ context.Context, d *day) {
	since, promoted := time.Now(), false
	d.label("cp-3", false)
	d.runsOn("cp-1", "cp-2", "cp-4")
	for _, e := range d.journals(since) {
		promoted = promoted || deed(e, "PromoteLearner") && e.Outcome == "ok"
		if !promoted && (deed(e, "StopMember") || deed(e, "RemoveMember")) {
			d.t.Errorf("%s before the spare had a vote", e.Step)
		}
	}
	d.label("cp-3", true)
}

func addressInherited(ctx context.Context, d *day) {
	n := d.Nodes[3]
	d.down(n)
	rig.Must(d.t, n.Kill("all"))
	for _, dir := range []string{n.StateDir(), n.DataDir(), filepath.Dir(n.PKIDir()),
		filepath.Join(n.Dir, "bundle.json")} {
		rig.Must(d.t, os.Rename(dir, dir+".gone"))
	}
	n.Name, n.Ref.Name = "cp-9", "cp-9"
	rig.Must(d.t, d.Join(n))
	rig.Must(d.t, d.AwaitAgents(ctx, n))
	d.k.Patch("etcd", `{"spec":{"size":3}}`) // five Nodes would be a growth
	d.k.AddNodes(3, 4)
	d.k.DeleteNode("cp-4")
	d.runsOn("cp-1", "cp-2", "cp-9")
}

func inAnotherNamespace(d *day) {
	for kind, spec := range map[string]string{"EtcdCluster": `{"size":1}`, "EtcdSnapshot": `{}`} {
		d.create(`{"apiVersion":"etcd.selfhost.dev/v1alpha1","kind":"` + kind +
			`","metadata":{"name":"etcd"},"spec":` + spec + `}`)
		d.Eventually(slow, "an answer on the "+kind, func() (bool, string) {
			said := d.kubectl("get", kind, "etcd", "-o", "jsonpath={.status.message}")
			return strings.HasPrefix(said, "WrongNamespace") && strings.HasSuffix(said, "kube-system"), said
		})
	}
}

func namespaceDeleted(_ context.Context, d *day) {
	if out, _ := d.k.Kubectl("", "delete", "namespace", "kube-system"); !strings.Contains(out, "may not be deleted") {
		d.t.Fatal(out)
	}
}

func (d *day) toldDeleted(times int) {
	d.Eventually(slow, "the Event of the deletion", func() (bool, string) {
		return len(d.events(operator.ReasonDeleted)) == times, "it is not there"
	})
}

func objectDeleted(d *day) {
	d.kubectl("-n", "kube-system", "delete", "etcdcluster", "etcd")
	d.toldDeleted(1)
	d.k.Cluster("etcd", v1alpha1.EtcdClusterSpec{})
}

func crdDeleted(d *day) {
	d.kubectl("delete", "crd", "etcdclusters.etcd.selfhost.dev")
	d.toldDeleted(2)
	d.k.Install()
	d.k.Cluster("etcd", v1alpha1.EtcdClusterSpec{})
}
