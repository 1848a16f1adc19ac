// Package proxy forwards requests of RocketMQ's classic protocol from any node of a cluster to the leader of their shard, also across a
// change of leader.
//
// Each client connection has a proxy, which keeps every request until it is answered. If this node leads, the proxy calls the local broker
// through a [Conn]. Otherwise the proxy copies the frames to the leader over its own upstream connection. The leader serves the upstream
// connection like a direct connection from the client's address. Requests for topic routes are forwarded too, so the name servers of
// different nodes cannot disagree.
//
// # A change of leader
//
// When the leader changes, the proxy first waits for the old leader's answers. A node that no longer leads refuses requests without
// changing anything, and the client does not see these not-leader refusals. The proxy then replays the client's last heartbeat to the new
// leader, and sends again, in their original order, all requests that were refused or that may be repeated.
//
// A replayed heartbeat carries its age, because the client may have connected to another node since. The leader associates the client with
// the connection that has the newest heartbeat, and tells the other nodes to stop replaying that client's heartbeats.
//
// Before a proxy forwards an administrative change, it asks the kernel whether the client has closed the connection. A node whose process
// was suspended may find old requests in its socket buffers, and these would undo what the client has changed since through another node.
//
// # Sends in doubt
//
// A send that the old leader has not answered is in doubt: it may or may not be stored. By Raft's rules, the send is either in the new
// leader's log or will never be committed. So the new leader searches its log:
//
//  1. The watermark is the log position up to which the leader has applied entries; any later send is stored after it. While the log grows,
//     the leader sends the watermark to each follower every 100 ms, and the proxy records the current watermark with each request. The
//     proxy also remembers the log positions of answered sends that lie after the watermark of an unanswered send, so that the search does
//     not mistake an answered message for an equal unanswered one.
//  2. The proxy gives the watermark and those positions to the new leader. Before the leader serves the connection, it reads the log from
//     the watermark to the start of its own term, and collects the stored messages (records) whose sender address (born host) is that of
//     the connection. Connections that ask while a search is running share the next search.
//  3. The proxy repeats the sends in order. Each send is matched with the oldest unmatched record that has the same topic, body and
//     properties, and is answered as if it had just stored that record. A send that finds no record is stored. For this comparison, every
//     property that the broker adds to a message or removes from it must be listed in internal/broker/delivery/sending/earlier.go.
//
// If no leader determines the outcome of a send, or if another kind of write stays unanswered, the proxy closes the connection, which every
// client treats as an unknown outcome. Sending the request again could duplicate it, and a refusal would say that nothing was stored.
//
// # Without a leader
//
// A request waits for a leader for [Options.MaxWait], and is then refused. Topics that are configured to stay available without a leader
// are the exception. The node stores their sends on its own disk for later delivery (package spooling), if no leader can have received
// them. The proxy answers their route requests from the node's own replica.
package proxy
