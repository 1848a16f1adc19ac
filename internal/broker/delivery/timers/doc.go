// Package timers delivers delayed messages when they are due, recalls (cancels) them and lists them.
//
// A delayed message waits in a system topic. Its timer is a key in the shard's key-value store, sorted by due time, and only the next few
// hundred thousand timers are in memory. One goroutine handles both delivery and recall, so the two cannot race. The goroutine writes up to
// 1,024 messages to their destinations in the same log entry that ends their timers.
package timers
