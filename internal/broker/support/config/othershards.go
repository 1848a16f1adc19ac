package config

import "context"

// OtherShards tells a shard which groups have offsets in the other shards of its cluster. The caller must hold no state lock.
type OtherShards interface {
	// TopicsOf lists the topics in which a group has offsets, in the replicas on this node but that of the given shard. It does not block.
	TopicsOf(shard, group string) []string
	// ConsumersOf lists, by topic, the names that have offsets in the control shard and, if all is set, in the other shards. silent names the
	// shards whose leaders have not answered in time, so that some of their names may be missing.
	ConsumersOf(ctx context.Context, shard string, topics []string, all bool) (names map[string][]string, silent []string)
}
