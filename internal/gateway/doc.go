// Package gateway is the messaging API of the whole cluster, on any node. A protocol handler on it knows nothing of leaders or fail-over.
//
// A [Session] is one client. It chooses shards and queues, receives from all shards, and settles a send whose leader has died. A session with a peer
// is also present at the leader of every shard, or in a large cluster of those that it uses, and is set up again after a change of leader.
//
// The gateway chooses shard and queue by the node's own replica of the control shard. A long poll waits in all shards without taking a
// message, and then pops from one shard.
//
// A session is present at a leader through one long-running operation, which carries transaction checks and other questions to the client.
// After a change of leader, the session starts that operation again with the client's last heartbeat.
//
// A protocol needs no knowledge of RocketMQ's: a consumer calls [Session.Join], and a [Peer] implements only the notifications that it can
// express. A [Publisher] keeps many sends of a connection in flight, and [Session.Push] delivers messages against a [Credit].
//
// # Sends in doubt
//
// A batch has a producer's sequence number, by which a new leader recognizes it. A single message has none, so that it costs no further entry.
//
// Once a second, the gateway asks a leader where its log ends. If the leader dies during a send, the gateway gives the message and that
// position to the next leader. The new leader searches its log from there, and stores the message only if it is missing. It recognizes the
// record by the sender's address and the content, so identical sends of one address go one at a time.
//
// # Leases
//
// The session that delivered a message renews its lease. The view ignores a renewal after a client has changed the time, so sessions need
// not know of each other. A cancelled receive runs to its answer, also between nodes, so that its messages can be released.
package gateway
