// Package timers delivers delayed messages when they are due, recalls them and lists them.
//
// A delayed message waits in a system topic. Its timer is a key in the view store, sorted by due time, and only the next few hundred
// thousand timers are in memory. One goroutine handles both delivery and recall, so the two cannot race. It writes up to 1,024 messages to
// their destinations in the same entry that ends their timers.
package timers
