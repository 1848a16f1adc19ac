// Package topology shows and changes a cluster's nodes, shards and leaders. It authorizes and audits an operator's request, and passes the
// request to package cluster/operator.
//
// The package also completes a takeover, in which the nodes that survive a disaster form a new cluster. The control shard, which stores the
// cluster's metadata, keeps a record of each takeover, and adds any topics and groups that it lacks but other shards have. The control
// shard also records which nodes of the former cluster have stopped, and which of their logs have been salvaged (searched for messages that
// the new cluster lacks).
package topology
