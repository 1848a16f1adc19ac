// Package operator is the client that administers a cluster through any of its nodes, with the cluster secret. The commands use it over the network,
// and the HTTP API at its own node.
//
// Other calls between nodes are operations of package leader, which runs them at the leader of a shard. A [Client] has requests of its own because
// it must work without a leader: that is when an operator most needs the status, or a takeover. The node forwards a request that needs the control
// shard's leader.
//
// A change that takes long answers that it is pending. The client then repeats the request, and each repetition does the remaining work,
// also under a new leader.
package operator
