// Package popping leases messages to the members of a group, stores their acknowledgements, and redelivers unacknowledged messages. As in
// RocketMQ, a request that receives messages with a lease is called a pop.
//
// A pop scans the topic's queues beginning with a random one, and the group's retry topics. The pop writes one log command, which advances
// the group's offset by compare-and-set, and leases up to 64 consecutive offsets as a bitmap. Acknowledgements are bitmaps too. A receipt,
// by which a consumer names a leased message, contains only topic, queue, offset and time, so it stays valid after a restart. Pops do not
// wait for a disk sync, which would cost most of their throughput. Waiting pops with the same queues and filter wait in one list, and a new
// message wakes only the first.
//
// A heap orders the leases by their expiry. The expiry is itself a log entry, so the order of the log settles a race with an
// acknowledgement. A second entry stores a copy of the message in the retry topic, and ends the lease. This avoids RocketMQ's checkpoint
// topic, which writes two messages for each pop and reads them back. If a consumer releases a message or asks to make it a dead letter, one
// entry ends the lease and stores the copy, under the same lock as an expiry.
//
// # FIFO groups
//
// A FIFO consumer group receives the messages of each message group (order key) in order. A pop of such a group reads ahead: its command
// appends up to 256 messages to a list for each message group, and leases only from the front of lists that have no lease. These are
// ordinary leases, but an expired message keeps its position in the list and is not copied to the retry topic. Only the lists without a
// lease are in a heap, so the other lists cost nothing. The leader selects messages from the applied state (package view/pop), with one
// such command in flight for each queue. The selection is checked again when the command is applied.
package popping
