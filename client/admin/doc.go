// Package admin administers MetaQ and Apache RocketMQ servers over the classic protocol.
//
// A [Client] needs one address, of a name server or of a broker (every MetaQ port is both). It discovers the brokers from there, sends each
// request to the relevant brokers, and merges and sorts their responses. Requests cover topics, consumer groups, offsets, messages,
// statistics and configuration.
//
// An error response is returned as an [*Error], which has RocketMQ's response code and the server's remark.
//
// The classic protocol cannot list open transactions or delayed messages, so those requests use HTTP, which MetaQ serves on the same ports.
//
// A Client keeps only connections and prints nothing. It sends no heartbeats unless [Client.Heartbeat] is called, so the server sees it as
// neither a producer nor a consumer, and no group rebalances because of it.
//
// # Retries
//
// A request is retried only where another server may succeed: at the next name server, or at the new leader of a MetaQ cluster, for up to
// four timeouts. A request that could store or consume a message twice waits for the new leader and is sent only once.
//
// # Goroutines
//
// Only the connections run goroutines (see package remoting). A Client is safe for concurrent use.
//
// # Files
//
//	client.go, failover.go, errors.go, namespace.go   connections and calls
//	cluster.go                                        brokers and routes
//	topics.go, groups.go, offsets.go and the others   the operations, by subject
package admin
