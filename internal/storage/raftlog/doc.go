// Package raftlog replicates a shard's log with go.etcd.io/raft/v3; the commit log is raft's storage.
//
// An entry is written once, as a frame. raft sees a 16-byte descriptor, and the bytes travel beside it ([Message.Frames]), so logs are equal on all replicas.
//
//	leader:   seal frames → Propose → Pump: send, sync → Apply
//	follower: Step        → Pump: append, sync, answer → Apply
//
// A node without a network uses raft only to be elected; then it commits whatever it has stored.
//
// A [Node] has no goroutine: whoever holds the shard's tail drives it. Only the clock and the heartbeats run beside that ([Node.Tick], [Node.Hear]).
//
// The node uses Ready and Advance, not asynchronous storage writes. That allocates less, and a leader still sends its entries before it
// syncs them.
package raftlog
