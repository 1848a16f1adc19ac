// Package store is the common base of the broker's features. A [Store] combines the shard, the views of topics, groups, queues and offsets,
// the configuration and the clock. A view is an index or table that is computed from the shard's log.
//
// A [Tx] reads the views under the shard's read lock, and collects changes in a batch for the log. The methods of [Store] read message
// records, from the disk if necessary.
package store
