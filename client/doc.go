// Package client is MetaQ's client: producers and consumers for our servers and for Apache RocketMQ 4.9 and 5.x.
//
// # A tour
//
// Everything begins with a [Client], which has the connections to one cluster:
//
//	c, err := client.New("localhost:9876")
//	defer c.Close()
//
// A [Producer] sends a [Message]: [Producer.Send] waits for the server, [Producer.SendAsync] calls back, [Producer.SendBatch] sends many at once,
// [Producer.SendInTransaction] sends if a transaction of your own succeeds, [Producer.Request] waits for the answer of a consumer. Messages may be
// delayed, and taken back ([Producer.Recall]).
//
// A [Consumer] has a [Handler] called with each [Delivery] of the queues that are its own in the group. What the handler returns decides: nil is
// done, an error is tried again, see [Later], [Suspend] and [DeadLetter]. With [Ordered] a queue is handled in order. [Typed] decodes bodies,
// [Chain] adds middleware, and [Client.BatchConsumer] hands over several messages at a time.
//
// Programs that ask for messages in their own loop have two ways. A [Puller] reads the queues that are its own, or any that it names, and moves on. A [Receiver]
// has each message for a while and acknowledges it, whatever became of those before: so does who is used to SQS. [Client.Admin] administrates the cluster.
//
// Packages beside this one see to it that nothing is lost and nothing done twice, whatever dies when: outbox keeps messages that cannot be sent yet, dedup has a
// handler work once on each, and txoffset keeps offsets in the transactions of your database.
//
// # What it promises
//
//   - A context on everything that waits, and nothing goes on after Close: no goroutine, no timer, no connection.
//   - No global state and no files: two clusters in one process are two clients.
//   - A message that was sent has an answer from the server, or an error that says whether it can have arrived ([ErrUncertain]).
//   - A message is committed only when its handler has returned, and what came after it in the queue only when it is done as well: after a crash
//     some come again, none is lost.
//   - A panic of a handler is a failure of its message, and nothing else.
//   - Memory is bounded: [MaxInFlight], [Buffer], [BufferTotal].
//
// # What it does not
//
// It has no metrics system of its own: [Client.Stats] and [Observer] feed yours, and the packages prom and oteltrace do it for Prometheus and
// OpenTelemetry. It speaks the classic protocol only.
//
// # Goroutines
//
// A client has one, each connection one, each consumer one (two if ordered, or if it is a Receiver) and as many as handlers run. A producer has
// one while callbacks are due, more while these wait, and one for each topic and broker whose ordered messages are held.
// A batch consumer has one more for each queue.
package client
