// Package merge automatically batches the asynchronous sends of a busy producer. The server must have announced that it treats the messages
// of a batch exactly like single messages. Messages wait only while an earlier batch is unanswered, and for at most a millisecond.
//
// The first message begins a batch in the format of RocketMQ's classic protocol. Later messages are copied straight into the same buffer,
// which the connection then writes. The messages are sent separately only if the batch fails. A batch of ordered messages lists the queue
// of each message, so one batch can contain messages for all queues of a broker. A server announces its support, and the maximum size of a
// batch, in its responses to sends; internal/transport/protocol/merge.go defines this protocol extension.
//
// Goroutines: one for each [Merger] while messages wait.
package merge
