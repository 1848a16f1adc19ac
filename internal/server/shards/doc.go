// Package shards runs a node's replicas and ports of all shards other than the control shard. The control shard is on every node, and
// stores the cluster's metadata.
//
// A [Host] follows the layout, which says which nodes store each shard, in the control shard's log. Every shard gets a port on all nodes
// or, if there are many shards, only on the nodes that store the shard. The local replica serves the port. While the node has no replica, a
// handler forwards all requests to the shard's leader. The host also provides the operations that keep topics and groups the same in all
// shards.
//
// # Topics and groups
//
// The control shard lists every topic, with a configuration for each shard if they differ. Each shard's leader compares its tables with the
// tables of the control shard on its node, and writes the difference. The leader compares all rows once in a Raft term and after a
// deletion, and otherwise only the rows in the control shard's journal of changes. Before its first write, a leader has the control shard
// commit an entry and waits for that entry, so that it never copies an older state than its predecessor did. Deletions are propagated as
// tombstones.
package shards
