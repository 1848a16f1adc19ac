// Package retention deletes old messages by age, size and disk use, compacts topics, and makes the broker refuse sends while the disk is
// too full. Each shard has one [Service].
//
// Before a segment is deleted, the records that are still needed, such as those of delayed messages, are copied to the shard's key-value
// store under their old log position (see package shard). Appending the records to the log again would invalidate the positions that
// clients have, and a message with a delay of 40 days would be rewritten 13 times. The cost is a scan of the pending timers whenever such a
// segment is deleted.
//
// Compaction and per-topic retention only remove index entries, so offsets stay stable and no second set of files is needed.
//
// A topic is called retained if it is compacted, or kept longer than the log without being archived in object storage. The records of a
// retained topic are also copied to the key-value store, once. Snapshots, backups and repairs already include that store, whereas separate
// files on each disk would need support in each of these features.
package retention
