package operator

import (
	"cmp"
	"net"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/api/v1alpha1"
	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// ControlPlaneLabel is what kubeadm and its like put on control-plane nodes.
const ControlPlaneLabel = "node-role.kubernetes.io/control-plane"

func selector(spec *v1alpha1.EtcdClusterSpec) labels.Selector {
	if len(spec.NodeSelector) > 0 {
		s, err := labels.ValidatedSelectorFromSet(spec.NodeSelector)
		if err != nil {
			return labels.Nothing() // the API would refuse to list by it, for this object and all others
		}
		return s
	}
	s, err := labels.Parse(ControlPlaneLabel)
	if err != nil {
		return labels.Nothing() // a constant; a test parses it
	}
	return s
}

func described(spec *v1alpha1.EtcdClusterSpec) string {
	if len(spec.NodeSelector) > 0 {
		return "with " + labels.Set(spec.NodeSelector).String()
	}
	return "with " + selector(spec).String()
}

// labelCommand makes a Node match.
func labelCommand(spec *v1alpha1.EtcdClusterSpec, node string) string {
	return "kubectl label --overwrite=true node " + node + " " +
		cmp.Or(strings.ReplaceAll(labels.Set(spec.NodeSelector).String(), ",", " "), ControlPlaneLabel+"=")
}

// candidates are the Nodes that match and are not being deleted: the stored ones in their order, then by age.
func candidates(spec *v1alpha1.EtcdClusterSpec, nodes []corev1.Node, stored []wire.NodeRef) []corev1.Node {
	var out []corev1.Node
	sel := selector(spec)
	for _, n := range nodes {
		if n.DeletionTimestamp == nil && sel.Matches(labels.Set(n.Labels)) {
			out = append(out, n)
		}
	}
	rank := func(n corev1.Node) int {
		if i := named(stored, n.Name); i >= 0 {
			return i
		}
		// A Node at the address of a stored one that is no more: its agent says whether
		// it is that machine under another name, or a new one. No spare goes before it.
		if i := slices.IndexFunc(stored, func(r wire.NodeRef) bool { return lists(&n, r) }); i >= 0 &&
			!slices.ContainsFunc(nodes, func(o corev1.Node) bool { return o.Name == stored[i].Name }) {
			return i
		}
		return 1 << 30
	}
	slices.SortFunc(out, func(a, b corev1.Node) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), a.CreationTimestamp.Compare(b.CreationTimestamp.Time),
			cmp.Compare(a.Name, b.Name))
	})
	return out
}

// internalIPs are where a node's agent is looked for.
func internalIPs(n *corev1.Node) (out []string) {
	for _, a := range n.Status.Addresses {
		if a.Type == corev1.NodeInternalIP && net.ParseIP(a.Address) != nil {
			out = append(out, a.Address)
		}
	}
	return out
}

// lists says that a Node has one of a machine's addresses.
func lists(n *corev1.Node, machine wire.NodeRef) bool {
	return slices.ContainsFunc(internalIPs(n), machine.IsAt)
}
