// Package kv keeps the checkpoints of a shard's views (the indexes and tables computed from its log) in an ordered key-value [Store]:
// Pebble, without a write-ahead log of its own.
//
// Every write batch records the log position up to which the views have been computed ([Applied]), so after a crash the store corresponds
// to a prefix of the log. A batch is durable after [Store.Flush]. Readers may run concurrently with writers. The first byte of a key
// identifies its view; 0 is for the store itself.
//
// A full or read-only disk makes a checkpoint wait; other failed writes are fatal. After [ErrDamaged], the views are rebuilt from the log.
package kv
