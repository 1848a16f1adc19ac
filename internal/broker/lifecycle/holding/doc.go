// Package holding finds who waits for the messages of a shard's topics: consumer groups, declared queues, bindings, and the operator who has to
// decide on dead letters. Package retention deletes nothing that such a holder awaits, unless the topic's [Policy] says so.
//
// A holder has one offset in each queue, from which on it awaits all messages. Offsets, leases, the cursors of bindings and the states of dead
// letters are all in the log, so a new leader and a restored copy find the same holders.
//
// A group that has gone away would fill the disk. So the leader counts for how long messages have waited for a group that has neither members
// nor commits, and the group stops holding at the setting group-absence-time. That time is measured by the monotonic clock of running leaders:
// a stopped server, an old backup and a clock that jumps ahead all add nothing.
package holding
