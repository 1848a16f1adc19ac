// Package placement decides which nodes store and lead the shards of a cluster. The package only computes a [Layout]; package cluster moves
// replicas and leaders to match it.
package placement
