// Package removal removes shards from a cluster. A shard is first taken out of producers' routes, then closed to all sends, and finally
// deleted when its remaining messages have been consumed. The state is stored in the cluster's replicated metadata, so a new leader can
// continue a removal.
package removal
