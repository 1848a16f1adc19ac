// Package timer is the view (state computed from a shard's log) of delayed messages that wait for their delivery.
//
// A delayed message is an ordinary record in one of two system topics: SCHEDULE_TOPIC_XXXX for RocketMQ's fixed delay levels, and
// rmq_sys_wheel_timer for arbitrary times. The record's properties contain its destination and due time. The view applies these records and
// the log command TimerDone, which removes a pending message in the log entry that stores its copy in the destination topic.
//
// Memory use does not grow with the number of pending messages. Only the changes since the last checkpoint ([View]) and, on the leader, the
// next messages due ([Agenda]) are in memory. All others are only in the shard's key-value store, in delivery order. A [Moment] is a
// snapshot of all pending messages, and reads the disk. The leader's broker delivers the messages; this package does not.
//
// Readers must hold the shard's state lock for reading. The shard holds that lock for writing while it applies log entries.
package timer
