// Package shards runs a node's part of the shards besides the control shard.
//
// A [Host] follows the layout in the control shard's log. Every shard gets a port: on all nodes, or if there are many, only on its own. Behind it is a
// replica while the node has one, and else a door that passes everything on to the leader. The host also has the operations by which the shards
// keep the same topics and groups.
//
// # Topics and groups
//
// The control shard lists every topic, with a configuration for each shard if they differ. Each leader compares its tables with those of
// the control shard on its node, and writes the difference. It compares all rows once in a term and after a deletion, and otherwise only
// the rows in the control shard's journal of changes. Before its first write, a leader has the control shard commit an entry and waits for
// that entry, so it never copies an older state than its predecessor did. Deletions travel as tombstones.
package shards
