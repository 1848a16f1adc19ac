// Package broker implements the messaging operations of one shard, which is a replicated log that clients see as one broker. The package
// assembles the features in its subpackages, and offers them to the protocol handlers as one protocol-independent API: Send, Pull, Receive,
// Ack, ChangeInvisible, End, Commit, Recall and [Broker.Admin]. Each takes a [Caller].
//
// There are two ways to call the same code. A network event loop, which serves many connections on one thread, has a [Loop], whose methods
// never block and answer through [Conn]. An ordinary goroutine calls the methods of [Broker] with the same names, which take a context and
// return the answer.
//
// Batching, long polling, disk reads, the automatic creation of topics and groups, and metrics all happen behind this API. In a replicated
// shard only the leader serves requests: see [Broker.Leader].
//
// One iteration of an event loop is called a pass, and all requests of a pass share a log entry. A blocking call runs its own Loop until
// the result is ready.
//
// A feature is a subpackage, such as sending or pulling. A feature gets the log, the views (indexes and tables computed from the log) and
// the features of lower layers, never the whole broker. By convention, a feature's type Pass serves the requests of one pass and never
// blocks, and its type Service may block. All scheduled work reads one clock, Options.Now, so tests can advance the time.
//
// # A change of leader
//
// A new leader begins as after a restart: it rebuilds queue locks and subgroups (members of a group with equal subscriptions) from the
// views, forgets its clients, and creates missing system topics. A batch of changes is stored only if the Raft term has not changed since
// the leader began to build the batch. Followers only apply the log, free the data that retention has deleted, and apply changed settings.
//
// Other requests can arrive between the proposal of a log entry and its Raft commit, and must see the latest offsets. Offset commits and
// the end of an offset reset therefore take effect in the leader's memory at once, but are acknowledged only when their entry is committed.
//
// A new leader that may have lost acknowledged entries, for example in a power cut, records that fact in its first entry
// (docs/formats/raft.md). Only after such a record does the leader check whether consumers' offsets point beyond the messages that have
// survived.
package broker
