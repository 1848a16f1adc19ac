// Package gateway is the messaging API of the whole cluster, available on any node. A protocol handler that uses the gateway needs no
// knowledge of leaders or failover.
//
// A [Session] represents one client. The session chooses shards and queues, receives from all shards, and finds out whether a send was
// stored when its leader has died. Shard and queue are chosen from the node's own replica of the cluster's metadata. A long poll waits in
// all shards without taking a message, and then leases messages from one shard.
//
// A session whose client can be notified (a [Peer]) is also attached to the leader of every shard or, in a large cluster, of the shards
// that the session uses. An attachment is one long-running call to the leader, which carries transaction checks and other server requests
// to the client. After a change of leader, the session starts the call again with the client's last heartbeat.
//
// A protocol handler needs no knowledge of RocketMQ's protocol: a consumer calls [Session.Join], and a [Peer] implements only the
// notifications that its protocol can express. A [Publisher] keeps many sends of a connection in flight, and [Session.Push] delivers as
// many messages as the client is ready to take (its [Credit]).
//
// # Sends with an unknown outcome
//
// A batch has a producer's sequence number, by which a new leader recognizes a repeated batch. A single message has no sequence number, so
// that it needs no extra log entry.
//
// To recognize a repeated single message, the gateway asks the leader once a second where its log ends. If the leader dies during a send,
// the gateway passes the message and that position to the next leader. The new leader searches its log from the position, and stores the
// message only if it is missing. The leader recognizes the record by the sender's address and the content, so identical sends from one
// address run one at a time.
//
// # Leases
//
// The session that delivered a message renews the message's lease. The shard ignores a renewal after a client has changed the lease's
// duration (the invisible time), so sessions need no coordination. A cancelled receive still waits for its response, also between nodes, so
// that its messages can be released.
package gateway
