// Package shards runs a node's part of the shards besides the control shard.
//
// A [Host] follows the layout in the control shard's log. Every shard gets a port, which is open for as long as the node runs. Behind it is a
// replica while the node has one, and else a door that passes everything on to the leader. The host also has the operations by which the shards
// keep the same topics and groups.
package shards
