// Package replication carries Raft's messages between nodes. An [Outbox] queues the messages of one stream and writes them. At the other
// end, a [Source] reads them and gives them to the shard. The caller opens the streams.
//
// Waking a thread costs more than sending a small entry, so replication wakes few threads:
//
//   - A goroutine that has up to 64 KiB for an idle connection writes them itself, without waiting. The connection's own goroutine writes
//     the rest.
//   - The goroutine that reads Raft messages from a connection also appends and applies the log entries, in one batch for all messages that
//     have arrived together.
//   - With async durability (acknowledgement before the disk sync), the leader sends entries at once only to the followers that it needs
//     for a majority. Another follower gets the entries up to 5 ms later, in one write. If a needed follower stalls, a commit is up to 5 ms
//     late, and the two followers swap roles.
//   - Entries for another region are collected for up to 25 ms, because each write costs the leader processor time.
//
// Also to wake fewer threads, the event loops that serve a node's clients wait in the Go runtime's network poller, and so share threads
// with the goroutines of this package.
//
// An outbox has a size limit. The outbox drops messages that do not fit, and the messages that were queued when its connection failed. Raft
// sends those messages again.
package replication
