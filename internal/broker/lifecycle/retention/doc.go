// Package retention deletes old messages by age, size and disk use, compacts topics, and makes the broker refuse sends while the disk is
// too full. Each shard has one [Service].
//
// Before a segment is deleted, the records that a view still needs are copied to the view store under their old position (see package
// shard). Appending the records to the log again would invalidate the positions that clients have, and would rewrite a message that is
// delayed by 40 days 13 times. The cost is a scan of the pending timers whenever such a segment is deleted.
//
// Compaction and per-topic retention only remove index entries, so offsets stay stable and no second set of files is needed.
//
// A topic is called retained if it is compacted, or kept longer than the log without an archive. The records of a retained topic are also
// copied to the view store, once. Snapshots, backups and repairs already include the view store, whereas separate files on each disk would
// need support in each of these features.
package retention
