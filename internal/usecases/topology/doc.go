// Package topology has the use cases that show and change a cluster's nodes, shards and leaders. A use case authorizes and audits an
// operator's request, and passes the request to package cluster/operator.
//
// The package also completes a takeover, in which the surviving nodes form a new cluster. The control shard keeps a record of each
// takeover, and adopts the topics and groups that only other shards have. It also records which nodes of the former cluster have stopped,
// and which logs have been salvaged.
package topology
