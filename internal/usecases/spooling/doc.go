// Package spooling implements store-and-forward for topics that prefer availability ("available topics"). While a shard has no reachable
// leader, a node stores sends on its own disk. The node delivers them when a leader is back, and reports the outcome.
//
// Storing a send on the node's own disk is called spooling. All topics of a shard share one Raft log and its quorum, so the log cannot
// treat available topics differently; the node that receives a send decides whether to spool it. Packages classic/proxy and gateway pass to
// this package only sends that no leader can have received. This package validates a send as the leader would, using the node's replica of
// the cluster's metadata, and syncs the messages to a file (docs/formats/spool.md). Concurrent sends share one write. While there is a
// leader, sends do not pass through this package.
//
// The node delivers the messages of each file in order. The leader writes the messages, and a progress record that says how much of the
// file is stored, in one log entry, and returns the number of the next message that it expects. Deliveries are therefore idempotent, also
// across leaders. The [Report] of what the nodes have spooled is built from the progress records.
//
// The command `metaq cluster salvage` reads the spool files of a stopped node, and makes the same deliveries through the HTTP API.
package spooling
