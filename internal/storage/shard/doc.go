// Package shard combines one replicated log with its views: the indexes and tables that are computed from the log. The package knows the
// [View] interfaces, but no concrete view. To "fold" is to apply committed entries to the views. A batch of changes passes through these
// stages:
//
//	Submit(batch) → admit (see Admitter) → encode one log entry → write → raft → sync → commit → fold → Done(batch)
//
// At any time, at most one goroutine has the right to append to the log: the log writer. A goroutine that submits a [Batch] while there is
// no log writer takes that role. The log writer stores all waiting batches as one entry and completes them, which gives group commit
// without a timer or a switch to another goroutine. While the disk is slow, the shard's own goroutine is the log writer instead.
//
// A view that implements [Admitter] sees batches before they are written, and helps to decide what is stored, for example by dropping
// duplicates. Committed entries are folded in log order under the state lock, a read-write lock that readers of views take for reading
// ([Shard.RLock]). Checkpoints of the views are written in the background; at startup, the shard loads the last checkpoint and folds the
// later entries.
//
// Before retention deletes a log segment, the view state that could not be recomputed without the segment is saved in a second, small
// key-value store (the "backup store"). The views can therefore always be rebuilt from that store and the remaining log.
//
// # Slow disks
//
// If syncs take more than 1 ms on average, the shard's own goroutine writes the log, so the event loop that submits batches keeps reading
// from clients, and sends are committed in groups. A sole replica does the same for large batches, and goes on writing during their sync.
// If a sync hangs, another thread takes over the event loop after 50 ms. Raft's heartbeats
// do not wait for the disk. A replicated leader whose sync takes more than 1 s transfers leadership to a follower.
//
// # Design choices
//
//   - The leader updates the views from the batches in memory, which is faster than parsing the encoded messages. In a build with -race or
//     the tag "invariants", the leader also parses each entry as a follower would, and stops if the results differ.
//   - The goroutine that reads Raft messages from another node also appends and applies the entries, because waking another thread costs
//     more than handling a small entry.
//   - With async durability (acknowledgement before the disk sync), the leader sends entries at once only to the followers that it needs
//     for a majority. Another follower gets the entries up to 5 ms later, in one write. If a needed follower stalls, a commit is up to 5 ms
//     late, and the two followers swap roles.
//   - With sync durability, both followers get each entry at once: delaying one showed no gain. Entries are pipelined: an entry does not
//     wait for the entry before it. Waiting would be about 13 % faster on loopback, but would add up to one network round trip between
//     zones.
//   - Each shard syncs its own log and has its own replication streams, which take an eighth of the processor time. A write-ahead journal
//     shared by a node's shards would be about 11 % faster with three nodes on one disk, but would be a second log to recover.
package shard
