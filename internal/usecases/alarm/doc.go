// Package alarm judges each sample of the cluster by rules, and tells people what is wrong.
//
// It runs on the leader of the control shard. Rules, silences and receivers are records. Alarms and the outbox live in the leader's memory and
// are copied to records before a notification leaves, so the next leader goes on where this one stopped. If that copy fails or hangs, the
// notification leaves all the same: a full disk must not stop the alarm about it.
package alarm
