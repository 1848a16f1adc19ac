// Package timers delivers delayed messages when they are due, recalls (cancels) them and lists them.
//
// A delayed message waits in a system topic. Its timer is a key in the shard's key-value store, sorted by due time, and only the next few
// hundred thousand timers are in memory. One goroutine handles both delivery and recall, so the two cannot race. One log entry stores up to
// 1,024 due messages in their destination topics, and removes their timers.
package timers
