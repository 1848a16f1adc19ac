// Package routing has the use cases of exchanges and bindings: changing them, showing them, and publishing to an exchange.
//
// Changes run at the leader of the control shard, one at a time, and are answered when the other nodes have applied them. Package graph
// matches messages, and package forwarder copies those of topics.
//
// A message that is published to an exchange is routed at once, and its copies are ordinary sends. So the answer speaks for all
// copies, and the exchange stores nothing. The copy for a paused or stopped binding goes to that binding's dead letters. Only package queues
// lets a message wait at a delayed exchange.
//
// A binding that a client has declared was checked then, and needs no user afterwards. Any other acts with its creator's current rights.
package routing
