// Package removal takes shards out of a cluster: first out of producers' routes, then closed to all sends, and dropped when nothing is left.
// The state is in the cluster's layout, so any leader of the control shard continues a removal.
package removal
