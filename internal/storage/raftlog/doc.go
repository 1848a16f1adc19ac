// Package raftlog replicates a shard's log with go.etcd.io/raft/v3, and uses the commit log as raft's storage.
//
// Each entry is written once, as a frame (a checksummed block) of the commit log. The raft library gets only a 16-byte descriptor as the
// entry's data. The frame itself is sent together with raft's message ([Message.Frames]), so the logs of all replicas are identical.
//
//	leader:   seal frames → Propose → Pump: send, sync → Apply
//	follower: Step        → Pump: append, sync, answer → Apply
//
// A single server, which has no other replicas, uses raft only to elect itself, and then commits each entry as soon as the entry is stored.
//
// A [Node] has no goroutine of its own: the goroutine that currently writes the shard's log drives the node. Only the clock and the
// heartbeats run concurrently with that writer ([Node.Tick], [Node.Hear]).
//
// A replica is "in doubt" while it may have lost entries that it has confirmed, for example after a power cut with async durability
// (confirmation before the disk sync). Until such a replica has caught up, its vote counts only in a unanimous election.
//
// The node uses raft's Ready and Advance, not its asynchronous storage writes. That allocates less, and a leader still sends its entries
// before it syncs them.
package raftlog
