package refusals

var operator = Group{
	Title: "The operator and its objects",
	About: "What `bootstrap pivot --install-operator` refuses, and why the operator does not obey an EtcdCluster. " +
		"The members go on running as they are.",
	Entries: []Entry{
		{"SizeNotPossible", "An EtcdCluster has 1, 3, 5 or 7 nodes.",
			"Pivot with one node more or less, or leave out `--install-operator`.", "reference/operator.md"},
		{"NodesMissing", "A node has no fitting Node object in Kubernetes.",
			"Join the node with `kubeadm join`, or add the label that the message names. Then run the command " +
				"again.", "reference/operator.md"},
		{"NodeLeaves", "The Node object is being deleted, which would remove the node's member.",
			"Wait for the end of the deletion, or pivot without this node.", "reference/operator.md"},
		{"NodeAddress", "The Node object has no address, or another one than the node's agent.",
			"Use the kubeconfig of this cluster, and set the kubelet's `--node-ip`.", "reference/operator.md"},
		{"NodesClaimed", "Another EtcdCluster has these nodes.",
			"Keep one of the two objects. Deleting one stops no etcd.", "reference/operator.md"},
		{"EtcdClusterDiffers", "The EtcdCluster that exists asks for something else.",
			"Edit it, or let the operator do the change.", "reference/operator.md"},
		{"FieldConflict", "Somebody else has set fields of an object to other values.",
			"Leave the fields to their owner, or take them over with `--force-conflicts`.", "reference/operator.md"},
		{"APIRefuses", "The Kubernetes API refused an object.",
			"Use a kubeconfig that may apply what the message names.", "reference/operator.md"},
		{"NoCertificate", "The operator has no usable driver certificate.",
			"Run `bootstrap pivot --install-operator` on a node. It puts a new one into the operator's Secret.",
			"reference/operator.md"},
		{"NotEnoughNodes", "Fewer nodes can be used than the EtcdCluster needs. No member is removed for that.",
			"Repair the nodes that the message names, label more nodes, or set a lower `size`.",
			"reference/operator.md"},
		{"WrongNamespace", "The operator follows only objects in its own namespace.",
			"Delete this object, and create it in kube-system.", "reference/operator.md"},
		{"SpecFromThePast", "The EtcdCluster came back with restored data, and the agents have a later spec.",
			"Edit the object, or confirm it with the annotation `etcd.selfhost.dev/accept-spec: GENERATION`.",
			"reference/operator.md"},
	},
}
