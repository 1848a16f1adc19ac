// Package pop is the view (state computed from a shard's log) of popped messages: messages that are leased to a consumer group, and are
// neither acknowledged nor returned for redelivery.
//
// Each pop (a receive with a lease) is one log command, which advances the group's offset and sets the end of the lease. The command takes
// effect only if the offset is still where the leader saw it. So two pops never deliver the same message, and the messages of a pop that
// was not stored remain for the next pop: see [View.Refused].
//
// A lease expires in two steps. When a lease is due, the leader appends the command EndPops, which expires all leases that end before a
// time. These messages can no longer be acknowledged, so the set to redeliver is fixed. The command ReturnPops then removes them, in the
// same entry as their copies for the next attempt.
//
// An ordered pop does not advance the group's offset until all its messages are acknowledged, and never uses a retry topic. The queue is
// blocked meanwhile, and delivers the unacknowledged messages again when the lease expires.
//
// A pop that keeps the order within each message group (order key) advances the offset, and appends each message that it reads to the list
// of its message group ([FIFO]). Only the first messages of a list without a lease can be leased. The command RequeuePop drops an expired
// lease, and the message keeps its position in the list.
//
// The view also stores whether a group's clients are told to pop or to pull when they ask the server (the command PopMode).
//
// Readers must hold the shard's state lock for reading. The shard holds that lock for writing while it applies log entries.
package pop
