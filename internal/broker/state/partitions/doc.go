// Package partitions numbers the queues of a topic across all shards, for clients that know nothing of shards, such as Kafka's.
//
// The control shard, which has the cluster's metadata, stores a [Table] for each topic that such a client has used. New queues are appended
// to the table, so a partition number keeps its queue when queues or shards are added. The partitions of a removed shard have no queue
// until new queues are given their numbers.
package partitions
