// Package retention gives up old messages by age, size and disk use, compacts topics, and has sends refused while the disk is too
// full.
//
// Before a segment is deleted, the records that a view still needs are copied to the view store under their old position (shard.Holder).
// Appending them to the log again would invalidate the positions that clients hold, and would rewrite a timer of 40 days 13 times. The cost
// is a scan of the pending timers whenever such a segment is deleted.
//
// Compaction and the retention of a single topic only remove index entries, so offsets stay stable and no second set of files is needed.
// A topic that is compacted, or kept longer than the log without an archive, is retained: its records are copied in the same way, once. Snapshots,
// backups and repairs have the view store's records anyway, which objects on each disk would have had to join one by one.
package retention
