// Package shard combines one replicated log with its views: the indexes and tables that are computed from the log. The package knows the
// [View] interfaces, but no concrete view. To "fold" is to apply committed entries to the views.
//
//	Submit(batch) → admit → lay out one frame → write → raft → sync → commit → fold → Done(batch)
//
// At any time, at most one goroutine has the right to append to the log: the log writer. A goroutine that submits a [Batch] while there is
// no log writer takes that role. It stores all waiting batches as one entry and completes them, which gives group commit without a timer or
// a hand-over. While the disk is slow, the shard's own goroutine is the log writer instead.
//
// A view that implements [Admitter] sees batches before they are written, and helps to decide what is stored, for example by dropping
// duplicates. Committed entries are folded in log order under the state lock, which readers of views hold shared ([Shard.RLock]).
// Checkpoints of the views are written in the background; at startup, the shard loads the last checkpoint and folds the later entries.
//
// Before retention deletes a segment, the state that could no longer be replayed is saved in a second, small store, the backup store. The
// views can therefore always be rebuilt.
//
// # Slow disks
//
// If syncs take more than 1 ms on average, the shard's own goroutine writes the log, so the event loop that submits batches keeps reading
// from clients, and sends are committed in groups. If a sync hangs, another thread takes over the event loop after 50 ms. Raft's heartbeats
// do not wait for the disk. A replicated leader whose sync takes more than 1 s transfers leadership to a follower.
//
// # Choices
//
//   - The leader applies its batches without parsing the records, which is faster. In a build with -race or the tag "invariants", the
//     leader also parses each entry as a follower would, and stops if the results differ.
//   - The goroutine that reads entries or confirmations from another node also appends and applies all that have arrived together, because
//     waking a thread costs more than a small entry.
//   - With async durability (acknowledgement before the disk sync), a follower that the next commit does not need gets its entries up to 5
//     ms later, in one piece. If the faster follower stalls, a commit is late by that much, and the two followers swap roles.
//   - With sync durability, both followers get each entry at once: delaying one showed no gain. An entry does not wait for the entry before
//     it. Waiting gains about 13 % on loopback, but adds up to a round trip between zones.
//   - Each shard syncs its own log and has its own streams. A write-ahead journal shared by a node's shards would gain about 11 % with
//     three nodes on one disk, but would be a second log to recover. Writing and reading the streams takes an eighth of the processor time.
package shard
