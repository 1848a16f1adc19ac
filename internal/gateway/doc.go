// Package gateway is the messaging API of the whole cluster, available on any node. A protocol handler that uses the gateway needs no
// knowledge of leaders or failover.
//
// A [Session] represents one client. The session chooses shards and queues, receives from all shards, and finds out whether a send was
// stored if the shard's leader died before it answered. Shard and queue are chosen from the node's own replica of the cluster's metadata. A
// long poll first waits until any shard has a message, and only then leases messages, from one shard.
//
// Some protocols let the server send requests to the client, such as checks of open transactions. A session of such a client has a [Peer],
// and keeps one long-running call (an attachment) open to the leader of every shard or, in a large cluster, of the shards that the session
// uses. The leader sends its requests for the client through that call. After a change of leader, the session starts the call again with
// the client's last heartbeat.
//
// A protocol handler needs no knowledge of RocketMQ's protocol: a consumer calls [Session.Join], and a [Peer] implements only the
// notifications that its protocol can express. A [Publisher] keeps many sends of a connection in flight, and [Session.Push] delivers as
// many messages as the client is ready to take (its [Credit]).
//
// # Sends with an unknown outcome
//
// A batch of messages carries its producer's sequence number, by which a new leader recognizes a repeated batch. A single message has no
// sequence number, so that it needs no extra log entry.
//
// To recognize a repeated single message, the gateway asks the leader once a second where its log ends. If the leader dies during a send,
// the gateway passes the message and that position to the next leader. The new leader searches its log from the position, and stores the
// message only if it is missing. The leader recognizes the record by the sender's address and the content, so the gateway runs identical
// sends from one address one at a time.
//
// # Leases
//
// A received message is leased: other consumers do not get it for a time (the invisible time). The session that delivered a message renews
// the lease. Once a client has changed the invisible time itself, through any node, the shard ignores these renewals, so sessions need no
// coordination. A cancelled receive still waits for the shard's response, so that the session can end the leases of messages that the
// client will not get.
package gateway
