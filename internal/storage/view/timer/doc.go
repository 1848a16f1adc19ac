// Package timer is the view of messages that are to be delivered later.
//
// A delayed message is an ordinary record in one of two topics of the broker
// (SCHEDULE_TOPIC_XXXX for delay levels, rmq_sys_wheel_timer for other times), with
// its destination and the time when it is due in its properties. The view folds
// such records and TimerDone, which stands in the entry of the delivered copy.
//
// However many are pending, memory has little of them: what changed since the last
// checkpoint ([View]) and, at the leader, the next ones in order ([Agenda]). All
// others are in the store alone, in the order of delivery. A [Moment] shows all of
// them, and reads the disk. Delivering is the leader's duty and the broker's work.
//
// Read under the shard's state lock (shared), changed under it (exclusive).
//
// Files: view.go (fold), changes.go (since the checkpoint), store.go (load and
// checkpoint), moment.go (queries), agenda.go (what comes next), order.go (its heap).
package timer
