# What the operator may do: read Nodes; in kube-system read EtcdClusters and
# EtcdSnapshots and write their status, hold one Lease, read and renew one Secret, write Events.
# In other namespaces it only tells such objects that they are in the wrong place.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: etcd-selfhost-operator
  namespace: kube-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: etcd-selfhost-operator
rules:
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, list, watch]
- apiGroups: [etcd.selfhost.dev]
  resources: [etcdclusters, etcdsnapshots]
  verbs: [list]
- apiGroups: [etcd.selfhost.dev]
  resources: [etcdclusters/status, etcdsnapshots/status]
  verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: etcd-selfhost-operator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: etcd-selfhost-operator
subjects:
- kind: ServiceAccount
  name: etcd-selfhost-operator
  namespace: kube-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: etcd-selfhost-operator
  namespace: kube-system
rules:
- apiGroups: [etcd.selfhost.dev]
  resources: [etcdclusters, etcdsnapshots]
  verbs: [get, list, watch]
- apiGroups: [etcd.selfhost.dev]
  resources: [etcdclusters/status, etcdsnapshots/status]
  verbs: [patch]
# The UID of kube-system tells one cluster from another.
- apiGroups: [""]
  resources: [namespaces]
  resourceNames: [kube-system]
  verbs: [get]
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [etcd-selfhost-driver]
  verbs: [get, update]
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create, patch]
# create cannot be narrowed to a name.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [etcd-selfhost-operator]
  verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: etcd-selfhost-operator
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: etcd-selfhost-operator
subjects:
- kind: ServiceAccount
  name: etcd-selfhost-operator
  namespace: kube-system
