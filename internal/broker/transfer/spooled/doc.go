// Package spooled implements a shard's side of store-and-forward. A topic can be configured to accept sends even while a node reaches no
// leader of the shard (an "available topic"). The node then buffers the sends in a file on its disk, the spool.
//
// The [Service] checks and encodes sends for the spool. When the shard has a leader again, the leader's Service stores each spooled message
// in the log exactly once. For this, every log entry with spooled messages also contains the [Spool] record, which says how much of the
// spool is stored.
package spooled
