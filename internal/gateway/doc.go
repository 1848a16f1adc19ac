// Package gateway is the messaging API of the whole cluster, on any node. A protocol handler on it knows nothing of leaders or fail-over.
//
// A [Session] is one client. It chooses shards and queues, receives from all shards, and settles a send whose leader has died. A session with a peer
// is also present at the leader of every shard, and is set up again after a change of leader.
package gateway
