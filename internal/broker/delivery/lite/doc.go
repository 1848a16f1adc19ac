// Package lite serves lite topics, RocketMQ's lightweight subtopics. A lite topic belongs to an ordinary parent topic, which stores the
// messages. The lite topic itself is only an index of some of the parent's messages (a "light queue"). Clients subscribe to a lite topic by
// name, and receive its messages in order.
//
// Messages, offsets and the leases of delivered messages are in the log. Subscriptions exist only in the leader's memory; package gateway,
// on the client's node, sends them again to a new leader. Each subscriber has a list of the lite topics that may have messages for it, so a
// receive examines only those topics.
//
// A lite topic is added to a subscriber's list when it gets a new message, when one of its messages is acknowledged, or when a timer
// expires. A receive writes one log entry for all messages that it leases.
package lite
