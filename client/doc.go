// Package client is MetaQ's Go client. It provides producers and consumers for MetaQ and for Apache RocketMQ 4.9 and 5.x.
//
// # A tour
//
// Start with a [Client], which manages the connections to one cluster:
//
//	c, err := client.New("localhost:9876")
//	defer c.Close()
//
// A [Producer] sends a [Message] in one of these ways:
//
//   - [Producer.Send] waits until the server has stored the message.
//   - [Producer.SendAsync] reports the result to a callback.
//   - [Producer.SendBatch] sends several messages in one request.
//   - [Producer.SendInTransaction] publishes the message only if your local transaction succeeds.
//   - [Producer.Request] waits for a consumer's reply.
//
// A message can be delayed, and [Producer.Recall] cancels a delayed message.
//
// A [Consumer] is a member of a consumer group. It calls a [Handler] with each [Delivery] from its assigned queues. If the handler returns
// nil, the message is consumed; if it returns an error, the message is retried (see [Later], [Suspend] and [DeadLetter]). With [Ordered],
// each queue is handled in order. [Typed] decodes bodies, [Chain] adds middleware, and [Client.BatchConsumer] passes several messages to
// each handler call.
//
// Programs that poll in their own loop have two choices. A [Puller] reads queues sequentially and commits offsets; either the group or the
// application assigns its queues. A [Receiver] works like an Amazon SQS consumer: it leases each message for a limited time and
// acknowledges messages individually, in any order.
//
// [Client.Admin] returns a client for administering the cluster.
//
// Three subpackages prevent lost messages and repeated work after a crash: outbox stores messages that cannot be sent yet, dedup skips
// messages that were already handled, and txoffset stores offsets in your database's transactions.
//
// # Guarantees
//
//   - Calls that wait take a context. After Close, no goroutine, timer or connection remains.
//   - There is no global state, and no file is written by default. To use two clusters in one process, create two clients.
//   - A send ends with the server's response, or with an error that says whether the message may have been stored ([ErrUncertain]).
//   - An offset is committed only after the handlers of all earlier messages in the queue have returned. After a crash, some messages are
//     redelivered, but none is lost.
//   - A panic in a handler fails only that handler's message.
//   - Memory use is bounded: see [MaxInFlight], [Buffer] and [BufferTotal].
//
// # Limitations
//
// The package has no metrics system. Use [Client.Stats] and [Observer] to feed your own, or the packages prom and oteltrace for Prometheus
// and OpenTelemetry. The client speaks only RocketMQ's classic (remoting) protocol.
//
// # Goroutines
//
// Each client and each connection runs one goroutine. A consumer runs one (two if it is ordered or a Receiver), plus one for each running
// handler. A batch consumer runs one more for each queue. A producer runs one goroutine while there are send callbacks to call, and more if
// callbacks block. It also runs one for each topic and broker whose ordered messages are waiting to be sent.
package client
