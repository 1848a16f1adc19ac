// Package kv keeps the checkpoints of the views in one ordered key-value store a shard.
//
// The store is Pebble without its own write-ahead log: our log is the
// write-ahead log. Every batch carries the place in the log up to which it is
// true ([Applied]), in the same atomic write, so that whatever survives a crash
// is a prefix of the log, and recovery folds on from exactly there.
//
// Keys begin with one byte that belongs to one view (its prefix); the store
// itself uses the prefix 0. Nothing else about views is known here.
//
// The main type is [Store]. Writers call [Store.NewBatch], fill it and pass it
// to [Store.Commit]; a batch may be lost by a crash until [Store.Flush] has
// returned. Readers ([Store.Get], [Store.Scan]) may run at any time, beside writers; a [Snapshot] stands still.
//
// A full or read-only disk, or a process that has no file left to open, makes a checkpoint wait until that is over; [Store.Reserve] keeps room for the next one. Reads
// are tried again. A write or sync that fails otherwise is final. A table whose bytes are not what they were is [ErrDamaged], wherever it is found: the
// store takes nothing more then, and the next [Open] says it at once, so that the views are folded again. What the log has is not concerned by any of it.
//
// A record that a view needs for longer than the log has it is kept here ([Batch.Keep]), under its position in the log.
// What is too large for the engine lies in files beside it ([Store.WriteFile]).
//
// Files: store.go (the store), read.go (reads, snapshots), kept.go (records that outlive the log), files.go (files beside it), batch.go (writes), applied.go (the place in the log),
// disk.go and state.go (full and failing disks, damage), readonly.go, reserve.go, scratch.go (files that nobody reads), format.go.
//
// This is the only package that imports Pebble's engine.
package kv
