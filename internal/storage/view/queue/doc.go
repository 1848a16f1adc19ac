// Package queue is the queue index: the view (state computed from a shard's log) that assigns offsets to messages ([View.Admit]) and maps
// each offset of a queue to its record in the log.
//
// An index entry takes 16 bytes in memory and about 3 in the shard's key-value store, in chunks of 64 offsets. Compacted queues and light
// queues (RocketMQ's index-only queues, which may be very numerous) are stored entry by entry ([Records]); many short light queues would
// leave chunks half empty. No queue has a file, timer or goroutine of its own.
//
// A [TimeIndex] finds messages by their timestamps; times.go explains it.
//
// The shard's state lock guards everything unless a comment says otherwise. Reading an entry that is not in memory fails with [ErrCold];
// [Stored] reads such entries without a lock.
package queue
