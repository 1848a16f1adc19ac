// Package dedup is the view (state computed from a shard's log) of the messages that each topic has received recently. A duplicate is not
// stored; its sender gets the result of the original.
//
// A topic's [Window] lists key hashes and positions in log order, with a filter for fast lookups. A send asks for a slot in the window with
// [Window.Claim]. [View.Admit] decides whether the message is a duplicate; it runs in the goroutine that writes the log, and so also sees
// uncommitted messages. If two hashes are equal, the records are compared. Whether a message is subject to deduplication ([Traits.Counts])
// follows from its record alone, so windows need no log entries of their own.
//
// The hashes have 64 bits, and the filter consists of buckets of one cache line. Old slots of the filter are overwritten, which is cheaper
// than deleting from a hash table.
//
// The goroutine that writes the log passes each batch to this view before the queue index assigns offsets, so a duplicate takes no offset.
// If a comparison needs a disk read, the batch waits in the background and later batches may overtake it. The writer blocks only while 16
// batches are waiting. A duplicate is never acknowledged before its original is committed.
package dedup
