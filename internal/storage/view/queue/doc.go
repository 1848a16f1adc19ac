// Package queue is the view that numbers messages ([View.Admit]) and finds them: which record stands at which offset of which queue.
//
// An index entry has 16 bytes in memory and about 3 in the store, in chunks of 64 offsets. Light and compacted queues are kept entry by entry
// ([Records]). No queue has a file, timer or goroutine.
//
// The shard's state lock guards everything that does not say otherwise. Entries that are not in memory are [ErrCold]; [Stored] reads them without a lock.
//
// Light queues have no chunks because many short queues would leave them half empty.
package queue
