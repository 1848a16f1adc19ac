// Package pulling serves consumers that read a queue from an offset of their choice, and decides whose commits count.
//
// A member's position does not depend on the leader's memory. The log has each queue's offset, whether a reset is pending, and which members have
// followed the last reset, seek or change of subscriptions. Any other member that is ahead is sent to the offset: it repeats messages and skips none.
// rules.go is that state machine. It writes to the log when such an event or a new member changes the list, and never for a steady pull or commit.
//
// An offset that is committed with a pull is visible at once, and joins a log entry within about 5 ms. A pull that has waited, for messages
// or for the disk, has its permissions and its queue lock checked again before it gets anything.
//
// A waiting pull is answered at once, also in a busy topic. One iteration of an event loop already gathers many messages, so a delay would
// only add latency.
package pulling
