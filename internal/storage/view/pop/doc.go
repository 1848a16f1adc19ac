// Package pop is the view (state computed from a shard's log) of popped messages: messages that are leased to a consumer group, and are
// neither acknowledged nor returned for redelivery.
//
// Each pop (a receive with a lease) is one log command, which advances the group's offset and sets the end of the lease. The command takes
// effect only if the offset has not changed since the leader read it. So two pops never deliver the same message, and the messages of a pop
// that was not stored remain for the next pop: see [View.Refused].
//
// A lease expires in two steps. First the leader appends the command EndPops, which expires all leases that end before a given time. Their
// messages can no longer be acknowledged, so the set of messages to redeliver is fixed. Then the command ReturnPops removes those leases,
// in the log entry that also stores copies of the messages for the next delivery attempt.
//
// A pop that keeps the order of a whole queue does not advance the group's offset until all its messages are acknowledged, and never uses a
// retry topic. The queue is blocked meanwhile, and delivers the unacknowledged messages again when the lease expires.
//
// Another kind of pop keeps the order only among messages with the same order key (RocketMQ's message group). Such a pop advances the
// offset, and appends each message that it reads to the list of its key ([FIFO]). Messages are leased only from the front of a list, and
// only while no message of that list is leased. The command RequeuePop drops an expired lease, and the message keeps its position in the
// list.
//
// The view also stores each group's consumption mode, pop or pull, which the server reports to the group's clients (the command PopMode).
//
// Readers must hold the shard's state lock for reading. The shard holds that lock for writing while it applies log entries.
package pop
