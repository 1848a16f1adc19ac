// Package placement decides which nodes store and lead the shards of a cluster. The package only computes a [Layout]; package cluster moves
// replicas and leaders to match it.
//
// In a large cluster, the followers of a new shard are on the four nodes next to its leader, in a fixed order in which the zones alternate.
// A node then exchanges heartbeats with few others, and fewer double failures stop a shard. Shards that move later may go to any node.
package placement
