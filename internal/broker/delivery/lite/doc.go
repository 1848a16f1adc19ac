// Package lite serves lite topics. A lite topic is a named queue below a parent topic, and exists only as an index of some of the parent's
// messages (RocketMQ's "light queue"). Clients subscribe to a lite topic by name, and receive its messages in order.
//
// Messages, offsets and the leases of delivered messages are in the log. Subscriptions exist only in the leader's memory; package gateway,
// on the client's node, sends them again to a new leader. Each subscriber has a list of the lite topics that may have messages for it, so a
// receive examines only those topics.
//
// A new message, an acknowledgement or a timer puts a lite topic on the subscriber's list. A receive writes one log entry for all messages
// that it leases.
package lite
