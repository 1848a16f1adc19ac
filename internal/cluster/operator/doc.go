// Package operator is the client that administers a cluster through any of its nodes, with the cluster secret. The metaq commands use the
// client over the network, and the HTTP API uses it to call its own node.
//
// Other calls between nodes are operations of package leader, which runs them at the leader of a shard. A [Client] has requests of its own
// because it must work without a leader: that is when an operator most needs the status, or a takeover (the recovery from a lost majority).
// If a request needs the leader of the control shard, which stores the cluster's metadata, the node forwards the request.
//
// If a change takes long, the node answers that the change is pending. The client then repeats the request, and each repetition does the
// remaining work, also under a new leader.
package operator
