// Package shards runs a node's replicas and ports of all shards other than the control shard. The control shard is on every node, and
// stores the cluster's metadata.
//
// The control shard contains the layout, which says which nodes store each shard. A [Host] opens and closes the node's replicas and ports
// to match the layout. Every shard gets a port on all nodes or, if there are many shards, only on the nodes that store the shard. The local
// replica serves the port. While the node has no replica, a handler forwards all requests to the shard's leader. The host also provides the
// operations that keep topics and groups the same in all shards.
//
// # Topics and groups
//
// The control shard lists every topic, with a separate configuration for each shard if the shards' configurations differ. Each shard's
// leader compares the shard's topics and groups with those in its node's replica of the control shard, and writes the differences to the
// shard's log. The leader compares all rows once in a Raft term and after a deletion, and otherwise only the rows in the control shard's
// journal of changes. Before its first write, a new leader has the control shard commit an entry, and waits until the local replica has
// that entry. So the leader never copies an older state than the previous leader did. Deletions are propagated as tombstones.
package shards
