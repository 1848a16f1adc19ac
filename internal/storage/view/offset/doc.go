// Package offset is the view (state computed from a shard's log) of the consumer groups' offsets. A group's offset in a queue is that of
// the next message to consume.
//
// The view applies the log commands CommitOffsets, which never lowers an offset, and ResetOffsets, which sets any value and names the
// requester. A reset can be pending: commits are then ignored until a consumer of the group reads from the new offset. Each queue may also
// have a fence: the list of the group's members whose own read offsets are still valid after a reset. Other members must go back to the
// group's offset. The view only stores the newest fence; package pulling enforces it.
//
// Either command may also contain a Kafka client's commit exactly as the client sent it: offset, leader epoch and metadata. The view keeps
// that "stated commit" until the queue's offset is set again.
//
// A commit that no client waits for may be written to the log a little later. [Table.Announce] makes such an offset visible to readers in
// the meantime. An announced offset does not affect how log entries are applied.
//
// Readers must hold the shard's state lock for reading. The shard holds that lock for writing while it applies log entries.
package offset
