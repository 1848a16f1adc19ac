// Package queues gives clients the queues and exchanges that RabbitMQ's users know. It does not know their protocol. A [Client] is one
// connection in one virtual host.
//
// A queue is a topic on one shard, a group of the same name, and a row of the control shard with what the client has declared. The group
// pops the topic as a work queue (see package popping), so any node serves any queue. The row is written before the topic and deleted after
// it, and says meanwhile what is going on. The next leader of the control shard therefore finishes a creation or a deletion.
//
// # Who uses a queue
//
// The leader of the control shard knows consumers and owners in its memory. Each node reports the changes of its own ones, and that it is
// alive. A new leader gets them all again. It deletes no unused queue until the nodes have had the time to report.
//
// Where a queue has a single active consumer, or has had consumers with priorities, that leader also gives turns: a consumer asks before each
// receive, and waits for messages without taking them. Other queues do not pay for that.
//
// # Expiry, lengths and dead letters
//
// A message leaves a queue early by being popped like any other. Its copies are then published to the dead-letter exchange, and the message
// is acknowledged when they are stored. So a failure can repeat a dead letter, and never loses one. Each receive does this for the expired
// messages that it gets. The node that leads a queue's shard does it for the head of each queue whose settings need that.
package queues
