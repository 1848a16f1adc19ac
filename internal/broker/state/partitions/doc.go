// Package partitions numbers the queues of a topic across all shards, for clients that know no shards.
//
// The control shard has a table for each topic that such a client has used. New queues are appended, so a number keeps its queue when queues
// or shards are added. The partitions of a removed shard are vacant until new queues take their numbers.
package partitions
