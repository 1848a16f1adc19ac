// Package alarm evaluates alarm rules against each periodic sample of the cluster's state, and sends notifications to the configured
// receivers, such as webhooks.
//
// The [Service] runs on the leader of the control shard, which stores the cluster's metadata. Rules, silences and receivers are stored in
// that shard's log. Alarms and the outbox of pending notifications are in the leader's memory, and are saved to the log before a
// notification is sent, so that the next leader can continue. If saving fails or hangs, the notification is still sent: a full disk must
// not suppress the alarm about the full disk.
package alarm
