// Package proxy forwards requests of RocketMQ's classic protocol from any node of a cluster to the leader of their shard, also across a
// change of leader.
//
// Each client connection has a proxy, which keeps every request until it is answered. If this node leads, the proxy calls the local broker
// through a [Conn]. Otherwise the proxy copies the frames to the leader over its own upstream connection. The leader serves that connection
// as a forwarded session: an ordinary session with the client's address. Route requests are forwarded too, so the name servers of different
// nodes cannot disagree.
//
// # A change of leader
//
// When the leader changes, the proxy first waits for the old leader's answers. A node that no longer leads refuses requests without
// changing anything, and the client does not see these not-leader refusals. The proxy then replays the client's last heartbeat to the new
// leader, and sends again, in their original order, all requests that were refused or that may be repeated.
//
// A replayed heartbeat carries its age, because a client may have moved to another node since. The leader keeps the client on the
// connection with the newest heartbeat, and tells the other nodes to stop replaying theirs.
//
// Before a proxy forwards an administrative change, it asks the kernel whether the client has closed the connection. A node that was frozen
// may find old requests in its socket buffers, and these would undo what the client has changed since through another node.
//
// # Sends in doubt
//
// A send that the old leader has not answered is in doubt: it may or may not be stored. Whatever will ever be committed of that send is in
// the log of a later term's leader, so the new leader's log decides:
//
//  1. While the log grows, the leader tells each follower its applied position, the watermark, every 100 ms. The proxy records the current
//     watermark with each request. The proxy also keeps the positions of answered sends for as long as the record of an unanswered send
//     could lie before them, so that equal messages are not mistaken for each other.
//  2. The proxy gives the watermark and those positions to the new leader. Before the leader serves the connection, it reads the log from
//     the watermark to the start of its own term, and collects the records whose sender address (born host) is that of the connection.
//     Connections that ask while a search is running share the next search.
//  3. The proxy repeats the sends in order. Each send takes the oldest unclaimed record with the same topic, body and properties, and is
//     answered from that record. A send that finds no record is stored. For this comparison, every property that the broker adds to a
//     message or removes from it must be listed in internal/broker/delivery/sending/earlier.go.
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
