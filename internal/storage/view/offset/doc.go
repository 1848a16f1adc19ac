// Package offset is the view (state computed from a shard's log) of the consumer groups' offsets. A group's offset in a queue is that of
// the next message to consume.
//
// The view applies the log commands CommitOffsets, which never lowers an offset, and ResetOffsets, which sets any value and names the
// requester. A reset can be pending: commits are then ignored until the group has moved to the new offset. Each queue may also have a
// fence, which lists the members that may continue from their own read positions instead of the group's offset. The view stores the newest
// fence without interpreting it.
//
// Either command may have a commit as one of Kafka's clients has stated it, with its metadata. The view keeps that commit until the queue's
// offset is set again.
//
// A commit that no client waits for may be written to the log a little later. Such a commit is announced ([Table.Announce]), so that
// readers get the new offset meanwhile. Announcements do not affect how log entries are applied.
//
// Readers must hold the shard's state lock for reading. The shard holds that lock for writing while it applies log entries.
package offset
