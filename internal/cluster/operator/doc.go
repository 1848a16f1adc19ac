// Package operator is the client that administers a cluster through any of its nodes, with the cluster secret. The metaq commands use the
// client over the network, and the HTTP API uses it to call its own node.
//
// Most calls between nodes use package leader, which runs them at the leader of a shard. A [Client] uses a separate set of requests,
// because an operator must be able to read the status, or to recover from a lost majority (a takeover), while there is no leader. If a
// request needs the leader of the control shard, which stores the cluster's metadata, the node forwards the request.
//
// If a change takes long, the node answers that the change is pending. The client then repeats the request, and each repetition continues
// the change, even if the leader has changed meanwhile.
package operator
