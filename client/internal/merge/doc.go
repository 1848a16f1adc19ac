// Package merge collects a busy producer's asynchronous messages into batches, if the server has announced that it treats the messages of a
// batch exactly like single messages. Messages wait only while an earlier batch is unanswered, and for at most a millisecond.
//
// The first message begins a batch in the format of RocketMQ's classic protocol. Later messages are copied straight into the same buffer,
// which the connection then writes. The messages are sent separately only if the batch fails. Ordered messages name their queues, so one
// batch serves all queues of a broker. A server announces its support, and the maximum size of a batch, in its answers;
// internal/transport/protocol/merge.go defines this protocol extension.
//
// Goroutines: one for each [Merger] while messages wait.
package merge
