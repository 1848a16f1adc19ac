// Package dedup deduplicates sent messages by their keys. It is the view (state computed from a shard's log) of the messages that each
// topic has received recently. A duplicate is not stored; its sender gets the result of the original.
//
// A topic's [Window] lists the key hashes and log positions of its recent messages, in log order, and has a hash index for lookups. A send
// registers its message for the duplicate check with [Window.Claim]. [View.Admit] decides whether the message is a duplicate; it runs in
// the goroutine that writes the log, and so also sees uncommitted messages. If two hashes are equal, the keys in the stored messages
// (records) are compared. Whether a message is subject to deduplication ([Traits.Counts]) follows from its record alone, so windows need no
// log entries of their own.
//
// The hashes have 64 bits, and each bucket of the hash index fills one processor cache line. Nothing is deleted from the index: the slots
// of messages that have left the window are overwritten, which is cheaper.
//
// The goroutine that writes the log passes each batch to this view before the queue index assigns offsets, so a duplicate takes no offset.
// If a comparison needs a disk read, the batch waits in the background and later batches may overtake it. The writer blocks only while 16
// batches are waiting. A duplicate is never acknowledged before its original is committed.
package dedup
