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
//
// # Differences from Apache RocketMQ on the wire
//
// docs/reference/compat.md has the differences that a user can meet. RocketMQ's clients do not notice these:
//
//   - A request with a binary header gets a binary header, where Apache answers in JSON.
//   - IS_SUB_CHANGE in the answer to a v2 heartbeat is true only if it omits subscriptions that this connection has not sent.
//   - The progress of all groups (317) leaves out those without offsets or members.
//   - The requests from 30001 on are MetaQ's own, and Apache answers them with code 3. internal/transport/protocol/defs/metaq.def lists
//     them, and docs/reference/xa.md describes those of XA.
//
// The Go client and the metaq commands also use these fields:
//
//   - metaqIds in a request for configurations (21, 201, 351) adds metaqId to each, and metaqStoredQueues to a topic's. An export thereby
//     notices a new topic, and queues that it cannot read.
//   - metaqMerge in a batch gives its members the properties of single messages. It is refused (13) if the topic treats those otherwise.
//     metaqMergeBytes in the answer to a send is the size for such a batch, from 16 to 128 KiB.
//   - metaqQueues in such a batch gives each member its own queue, and metaqOffsets in the answer has their offsets. Apache refuses that
//     batch, because its header names no valid queue.
//   - metaqPacked in a pull allows packed records in the answer, each of which refers to the last classic one: see docs/formats/entries.md.
package classic
