// Package alarm evaluates alarm rules against each sample of the cluster's state, and notifies receivers.
//
// The [Service] runs on the leader of the control shard. Rules, silences and receivers are stored as records. Alarms and the outbox of
// pending notifications are in the leader's memory, and are saved to records before a notification is sent, so that the next leader can
// continue. If saving fails or hangs, the notification is still sent: a full disk must not suppress the alarm about the full disk.
package alarm
