// Package store is what the broker's features stand on: the shard, the views of topics, groups, queues and offsets, the
// configuration and the clock. A [Tx] reads the views and collects changes; the methods of [Store] read records, also from the disk.
package store
