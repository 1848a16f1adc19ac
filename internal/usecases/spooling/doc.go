// Package spooling is a node's side of available topics: it keeps sends on the node's disk while their shard has no leader in reach, delivers them
// when one is back, and reports what has become of them.
package spooling
