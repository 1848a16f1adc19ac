// Package popping leases messages to the members of a group, stores their acknowledgements, and redelivers unacknowledged messages. As in
// RocketMQ, a request that receives messages with a lease is called a pop.
//
// A pop scans the topic's queues beginning with a random one, and the group's retry topics. The pop writes one command to the shard's log.
// The command advances the group's offset by compare-and-set, and has a bitmap that says which of up to 64 consecutive offsets are leased.
// Acknowledgements are stored as bitmaps too. A receipt, by which a consumer names a leased message, contains only topic, queue, offset and
// time, so it stays valid after a restart.
//
// Pops do not wait for a disk sync, which would cost most of their throughput. Pops that wait for messages of the same queues, with the
// same filter, are in one list, and a new message wakes only the first pop in the list.
//
// A heap orders the leases by their expiry. The expiry of a lease is itself a log entry, so if an expiry races with an acknowledgement, the
// one that is first in the log wins. After the expiry, a second entry stores a copy of the message in the retry topic, and removes the
// lease. RocketMQ instead writes two messages for each pop to an internal topic and reads them back; this design needs no such topic.
//
// A consumer may also return a message for immediate redelivery, or ask to make it a dead letter. A single entry then ends the lease and
// stores the copy, under the lock that the handling of expiries takes.
//
// # FIFO groups
//
// Messages that must stay in order share an order key, which RocketMQ calls a message group. A FIFO consumer group receives the messages of
// each key in order, and has a list of pending messages for each key. A pop reads ahead: its command appends up to 256 messages to these
// lists. The pop leases only the first messages of lists that have no leased message yet.
//
// These leases are ordinary leases, except that a message whose lease expires stays in its list and is not copied to the retry topic. A
// heap contains only the lists without a leased message, so a pop never examines the other lists. The leader selects the messages from the
// committed state (package view/pop), and has at most one uncommitted pop command for each queue. The selection is checked again when the
// command is applied.
//
// # Work queues
//
// A pop with [Request.WorkQueue] is a FIFO pop in which each message has a key of its own, made from its offset. Such a pop leases the lowest
// offsets that have no lease, and a returned message keeps its place. The pop reads no record to find a key, and reads no further ahead
// than it leases. In a topic of priorities, it takes nothing of a queue while a more urgent one may have a message.
package popping
