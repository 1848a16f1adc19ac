// Package queue is the queue index: the view (state computed from a shard's log) that assigns offsets to messages ([View.Admit]) and maps
// each offset of a queue to its record in the log.
//
// An index entry takes 16 bytes in memory and about 3 in the shard's key-value store, where entries are stored in chunks of 64 offsets.
// Compacted queues and light queues are stored entry by entry instead ([Records]). Light queues are RocketMQ's queues that only index
// messages of another topic; they may be numerous and short, and would leave chunks half empty. No queue has a file, timer or goroutine of
// its own.
//
// A [TimeIndex] finds messages by their timestamps; times.go explains it.
//
// The shard's state lock guards everything unless a comment says otherwise. Reading an entry that is not in memory fails with [ErrCold];
// [Stored] reads such entries without a lock.
package queue
