// Package kv keeps the checkpoints of a shard's views in an ordered key-value [Store]: Pebble, without a write-ahead log of its own.
//
// Every batch carries the place in the log up to which it is true ([Applied]), so what survives a crash is a prefix of the log. A batch is durable after
// [Store.Flush]; readers may run beside writers. The first byte of a key belongs to one view, 0 to the store.
//
// A full or read-only disk makes a checkpoint wait; other failed writes are final. After [ErrDamaged] the views are folded again from the log.
package kv
