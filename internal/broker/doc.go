// Package broker assembles the features of a broker, which are the packages below it, and gives them to the doors as one API that knows no
// protocol: Send, Pull, Receive, Ack, ChangeInvisible, End, Commit, Recall and [Broker.Admin]. Each takes a [Caller].
//
// There are two ways to call the same code. An event loop has a [Loop], whose methods never block and answer through [Conn]. A goroutine calls the
// methods of [Broker] with the same names, which take a context and return the answer.
//
// Batches, long polling, reads from the disk, topics and groups that have to be made first, and counting all happen behind this API.
// Of several replicas only the one that leads serves: see [Broker.Leader].
package broker
