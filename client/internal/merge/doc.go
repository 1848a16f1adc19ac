// Package merge collects a busy producer's asynchronous messages into batches, where the server has said that a batch changes nothing. Messages
// wait only while an earlier batch is unanswered, and for at most a millisecond.
//
// The first message begins a classic batch, later messages are copied straight into it, and the connection writes it from there. Only a failure
// makes separate sends of them. Ordered messages name their queues, so one batch serves all queues of a broker. A server announces this extension
// and the size of a batch in its answers; internal/transport/protocol/merge.go defines it.
//
// Goroutines: one for each Merger while messages wait.
package merge
