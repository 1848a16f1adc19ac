// Package broker assembles the features of a broker, which are the packages below it, and gives them to the doors as one API that knows no
// protocol: Send, Pull, Receive, Ack, ChangeInvisible, End, Commit, Recall and [Broker.Admin]. Each takes a [Caller].
//
// There are two ways to call the same code. An event loop has a [Loop], whose methods never block and answer through [Conn]. A goroutine calls the
// methods of [Broker] with the same names, which take a context and return the answer.
//
// Batches, long polling, reads from the disk, topics and groups that have to be made first, and counting all happen behind this API.
// Of several replicas only the one that leads serves: see [Broker.Leader].
//
// All requests of one iteration of an event loop share a log entry. A goroutine drives a Loop of its own until its result is there. A
// feature gets the log, the views and lower features, never the whole broker. Its Pass type is the part that never blocks, and its Service
// may block. All scheduled work reads one clock, Options.Now, so tests can advance the time.
//
// # A change of leader
//
// A new leader begins as after a start: it rebuilds locks and subgroups from the views, forgets its clients, and creates missing system
// topics. Every batch is bound to the term in which its work began. Followers apply the log, free what retention has dropped, and follow
// changed settings.
//
// Requests arrive between a proposal and its commit. Offset commits and the end of a reset therefore count in the leader's memory at once,
// and are acknowledged only when they are committed. A leader that may lack acknowledged entries records that in its first entry
// (docs/formats/raft.md). Only then are the offsets of consumers checked.
package broker
