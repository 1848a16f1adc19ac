// Package topology has the use cases that show and change the shape of a cluster: its nodes, its shards and their leaders. It admits and
// audits an operator's request, and passes it on to package cluster/operator.
//
// It also completes a takeover, in which the surviving nodes form a new cluster. The control shard keeps a record of each takeover, adopts
// the topics and groups that only other shards have, and notes which nodes of the former cluster have stopped and which logs are salvaged.
package topology
