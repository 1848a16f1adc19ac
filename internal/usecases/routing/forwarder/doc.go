// Package forwarder copies the messages of topics to the destinations of their bindings, each exactly once and in the order of its key.
//
// The leader of a shard reads each of its source queues once for all bindings, routes the messages, and sends each destination shard its
// copies. That shard stores a mark in the entry of the copies, and drops what the mark covers (package routed). The source therefore saves
// its own progress only once a second, and a new leader repeats the rest.
//
// # Cursors
//
// A queue has one main cursor. A target, which is a destination topic in one shard, gets a cursor of its own while it is behind: its
// shard is down or slow, its topic is limited, or a message for it has matched a stopped binding of the topic. Cursors at the same offset read
// together, and a cursor ends when it has reached the main one. So a target delays only its own copies. A stopped binding from an exchange
// holds no cursor: its copies become its dead letters, like those of a publisher.
//
// # Epochs
//
// A mark covers all earlier copies only while each offset belongs to a fixed shard, and copies arrive in the order of their offsets. A
// change of the destination's queues breaks the first, and a binding that starts in the past breaks the second. Both begin a new epoch of
// the link between the queue and the destination. The source stores the epoch, with the placement and the cursors of the epoch that it
// ends, before it sends a copy. It then skips each message that an earlier epoch has copied. For that it needs the final marks of that
// epoch, which a shard reports once it has refused to take more of it.
//
// # Delayed exchanges
//
// A message of a delayed exchange is a timer for a topic of the server, which is a source with one binding: [graph.DueBinding].
//
// # Order
//
// A copy's queue follows from its order key as a producer's does, so a resize of the destination keeps the order as usual. The key of a
// Kafka record is its order key. A message without one goes where the other messages of its queue go. At a barrier of the source (package
// barrier), a cursor waits until the queues that have lost keys are forwarded to its destination.
package forwarder
