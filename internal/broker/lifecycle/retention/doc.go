// Package retention deletes old messages by age, size and disk use, compacts topics, and makes the broker refuse sends while the disk is
// too full. Each shard has one [Service]. Package holding says which messages are awaited, and those stay.
//
// Before a log segment is deleted, the stored messages (records) that are still needed, such as those of delayed messages, are copied to
// the shard's key-value store under their old log position (see package shard). The alternative, appending the records to the log again,
// would invalidate the log positions that clients have received in message IDs. A message with a delay of 40 days would also be rewritten
// 13 times. The cost of this design is a scan of the pending delayed messages whenever such a segment is deleted.
//
// Compaction and per-topic retention only remove index entries, so offsets stay the same and no log file is rewritten.
//
// A topic is called retained if it is compacted, or kept longer than the log without being archived in object storage. The records of a
// retained topic are also copied to the key-value store, once. That store is used because snapshots, backups and repairs already include
// it; separate files would need support in each of these features.
//
// Any other topic is retained while the log would drop one of its protected messages: see keep.go. Segments stay if such copies would take
// more space than their deletion frees: see plan.go.
package retention
