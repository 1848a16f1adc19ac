// Package replication carries Raft's messages between nodes. An [Outbox] queues the messages of one stream and writes them. At the other
// end, a [Source] reads them and gives them to the shard. The caller opens the streams.
//
// Waking a thread costs more than sending a small entry, so replication wakes few threads:
//
//   - A goroutine that has up to 64 KiB for an idle connection writes them itself, without waiting. The connection's own goroutine writes
//     the rest.
//   - The goroutine that reads entries or confirmations also appends and applies them, all that have arrived together.
//   - With async durability (acknowledgement before the disk sync), a follower that the next commit does not need gets its entries up to 5
//     ms later, in one piece. If the faster follower stalls, a commit is late by that much, and the two followers swap roles.
//   - Entries for another region are collected for up to 25 ms, because each write costs the leader processor time.
//
// To wake fewer threads, the event loops of a cluster's node wait in Go's poller, where they share their threads with these goroutines.
//
// An outbox has a limit. It drops what does not fit, and what was queued when its connection failed. Raft sends those messages again.
package replication
