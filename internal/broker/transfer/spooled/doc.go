// Package spooled implements a shard's side of store-and-forward for "available topics", which accept sends even while a node reaches no
// leader.
//
// The [Service] checks and encodes the sends that the node keeps in a file on its disk (the spool), and later stores each of them exactly
// once. For this, every log entry with spooled messages also contains the [Spool] record, which says how much of the spool is stored.
package spooled
