// Package routing has the use cases of exchanges and bindings: changing them, showing them, and publishing to an exchange.
//
// Changes run at the leader of the control shard, one at a time, and are answered when the other nodes have applied them. Package graph
// matches messages, and package forwarder copies those of topics.
//
// A message that is published to an exchange is routed at once, and its copies are ordinary sends with the rights of their bindings'
// creators. So the answer speaks for all copies, and the exchange stores nothing. Only package queues lets a message wait at a delayed exchange.
package routing
