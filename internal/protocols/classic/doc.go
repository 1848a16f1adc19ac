// Package classic serves RocketMQ's classic protocol: it decodes a request, calls the broker or the name server, and encodes the answer.
// The broker and the name server decide what a request does.
//
// A [Server] serves the port of one shard. Network event loops serve the connections. The type worker is the state of one event loop, and
// calls the broker through a [broker.Loop]. The type conn is the state of one connection, and receives the broker's answers. This package
// contains the handlers of producers' and consumers' requests, which run on the event loop and never block. The answers to sends, pulls and
// pops (receives with a lease) have specialized encoders, because there are millions of them a second. table.go names the handler of each
// code.
//
// The other jobs have a package each, and none of them imports this one:
//
//   - [codes] says what each request code does, and which response code each refusal has.
//   - [auth] authenticates a request, and asks package admission whether the request is allowed.
//   - [administration] serves the administrative requests and look-ups, which may block, outside the event loop.
//   - [proxy] forwards the requests of a cluster's clients to the leader, also across a change of leader.
//   - [popreceipt] formats and parses the receipts of popped messages.
//
// The other protocols pass messages through package gateway, which chooses shards and finds their leaders. This package bypasses the
// gateway, because classic clients choose the shard themselves, and because this protocol carries the most load.
package classic
