// Package clients tracks the clients that are connected to a shard.
//
// A [Caller] is the sender of a request, and a [Client] is a caller that has sent a heartbeat. The [Table] has the members and
// subscriptions of each group, and splits a group into subgroups if the members' subscriptions differ. [Locks] has the queue locks of
// ordered consumers. [Senders] finds a connected producer that the broker can ask whether an open transaction is to be committed.
//
// Only the owners of queue locks are stored in the log. After a restart, the clients' heartbeats restore the other state.
package clients
