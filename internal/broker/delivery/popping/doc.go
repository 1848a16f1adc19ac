// Package popping leases messages to the members of a group, stores their acknowledgements, and redelivers unacknowledged messages.
//
// A pop scans the topic's queues from a random start, and the group's retry topics. It writes one command that advances the group's offset
// by compare-and-set, and leases up to 64 consecutive offsets as a bitmap. Acknowledgements are bitmaps too. A receipt contains only topic,
// queue, offset and time, so it does not depend on the process. Pops do not wait for a sync, which would cost most of their throughput.
// Waiting pops with the same queues and filter form a wait line, and a new message wakes only the first.
//
// Leases expire from a heap. The expiry is itself a log entry, so the order of the log settles a race with an acknowledgement. A second
// entry stores the retry and ends the lease. This avoids RocketMQ's checkpoint topic, which writes two messages for each pop and reads them
// back. A release or a requested dead letter ends the lease and stores the copy in one entry, under the lock that expiry holds.
//
// # FIFO groups
//
// A pop of a FIFO group reads ahead: its command appends up to 256 messages to a list for each message group, and leases only from the
// front of lists that have no lease. These are ordinary leases, but an expired message keeps its position in the list and is not copied.
// The lists that are not blocked are in a heap, so blocked lists cost nothing. The leader selects messages from the applied view, with one
// such command in flight for each queue, and the view checks the selection when it applies the command.
package popping
