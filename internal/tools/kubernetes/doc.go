// Package kubernetes implements the operations of the Helm chart that a StatefulSet cannot do safely for a quorum-based cluster:
//
//   - [Controller] replaces outdated pods only while the cluster can tolerate the loss of a pod, and grows volumes.
//   - [Upgrade] runs before Helm changes anything. It refuses an upgrade that would fail halfway. Before a scale-down, it removes from the
//     MetaQ cluster the nodes whose pods will be stopped.
//   - [Cluster.PrepareStop] delays the stop of a pod until clients have had time to refresh their topic routes.
//   - [API.Zone] reads the availability zone of a Kubernetes node.
//
// The package calls the Kubernetes REST API directly, because client-go would double the size of the program.
package kubernetes
