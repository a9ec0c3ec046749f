package install

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/etcd-selfhost/etcd-selfhost/pkg/selfhost/wire"
)

// Check reads, and writes nothing: whether this API is that of these nodes, and
// whether the EtcdCluster may ask for them. missing names what time or somebody
// else may still bring: Node objects, their labels and addresses. What does not
// pass by itself is a *wire.Refusal.
func (i *Installer) Check(ctx context.Context) (missing []string, err error) {
	if err := CheckSize(len(i.cfg.Nodes)); err != nil {
		return nil, err
	}
	if err := i.sameAPI(ctx); err != nil {
		return nil, err
	}
	if err := i.others(ctx); err != nil {
		return nil, err
	}
	for _, want := range i.cfg.Nodes {
		u, err := i.get(ctx, object("v1", "Node", "", want.Name))
		if apierrors.IsNotFound(err) {
			missing = append(missing, want.Name+" has no Node object")
			continue
		}
		if err != nil {
			return nil, err
		}
		var n corev1.Node
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &n); err != nil {
			return nil, fmt.Errorf("read Node %s: %w", want.Name, err)
		}
		lacks, refused := judgeNode(&n, want)
		if refused != nil {
			return nil, refused
		}
		if lacks != "" {
			missing = append(missing, lacks)
		}
	}
	return missing, nil
}

// judgeNode says whether the operator would choose this node, at this address.
func judgeNode(n *corev1.Node, want wire.NodeRef) (lacks string, refused *wire.Refusal) {
	if n.DeletionTimestamp != nil {
		return "", refusal("NodeLeaves", n.Name,
			"its Node object is being deleted, which asks for its member to be removed",
			"a node that stays, or a pivot without this one")
	}
	at := ""
	for _, a := range n.Status.Addresses {
		if a.Type == corev1.NodeInternalIP && (at == "" || want.IsAt(a.Address)) {
			at = a.Address
		}
	}
	if at != "" && !want.IsAt(at) {
		return "", refusal("NodeAddress", n.Name, "the Node's InternalIP is "+at+", its agent is at "+
			strings.Join(append([]string{want.Address}, want.MoreAddresses...), ", "),
			"the kubeconfig of this cluster, and a kubelet with --node-ip "+want.Address)
	}
	if at == "" {
		return "Node " + n.Name + " has no InternalIP", nil
	}
	if _, ok := n.Labels[ControlPlaneLabel]; !ok {
		return fmt.Sprintf("Node %s has no label %s (kubectl label node %s %s=)", n.Name, ControlPlaneLabel, n.Name,
			ControlPlaneLabel), nil
	}
	return "", nil
}

// sameAPI compares with the API on record at the agents, where there is one.
func (i *Installer) sameAPI(ctx context.Context) error {
	ns, err := i.get(ctx, object("v1", "Namespace", "", Namespace))
	if err != nil {
		return err
	}
	if src := i.cfg.Source; src != nil && src.Cluster != string(ns.GetUID()) {
		return refusal("OtherCluster", "",
			fmt.Sprintf("the agents belong to the API whose %s has UID %s; this one has %s", Namespace, src.Cluster,
				ns.GetUID()),
			"the kubeconfig of the cluster whose etcd this is")
	}
	return nil
}

// others finds EtcdClusters that are there already.
func (i *Installer) others(ctx context.Context) error {
	list, err := i.api.Resource(resource(cluster("", 0))).Namespace(Namespace).List(ctx, metav1.ListOptions{})
	if apierrors.IsNotFound(err) {
		return nil // no definition yet
	}
	if err != nil {
		return err
	}
	size := int64(len(i.cfg.Nodes))
	for n := range list.Items {
		o := &list.Items[n]
		if o.GetName() != i.cfg.Cluster {
			return refusal("NodesClaimed", "", "EtcdCluster "+o.GetName()+" is in "+Namespace,
				"one EtcdCluster: name this one with --etcdcluster "+o.GetName()+", or delete it (no etcd stops)")
		}
		spec, _, _ := unstructured.NestedMap(o.Object, "spec")
		if spec["size"] == nil && spec["nodeSelector"] == nil {
			continue // every control-plane node, as they come
		}
		if have, ok, _ := unstructured.NestedInt64(spec, "size"); !ok || have != size {
			return refusal("EtcdClusterDiffers", "", fmt.Sprintf("EtcdCluster %s asks for %s", o.GetName(),
				asked(spec)),
				fmt.Sprintf("size: %d, as there are nodes; edit it, or let it do the work: it wins in the end", size))
		}
	}
	return nil
}

func asked(spec map[string]any) string {
	if s, ok := spec["size"]; ok {
		return fmt.Sprintf("size: %v", s)
	}
	if s, ok := spec["nodeSelector"]; ok {
		return fmt.Sprintf("nodeSelector: %v", s)
	}
	return "every node with the control-plane label"
}

func object(apiVersion, kind, namespace, name string) *unstructured.Unstructured {
	u := &unstructured.Unstructured{}
	u.SetAPIVersion(apiVersion)
	u.SetKind(kind)
	u.SetNamespace(namespace)
	u.SetName(name)
	return u
}
