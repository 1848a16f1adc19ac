// Package fetch pulls the messages of a member's queues ahead of their consumption, and tracks which messages are done. The type parameter M is
// a decoded message.
//
// Each [Queue] has at most one pull in flight. The connection's goroutine takes the answer and sends the next pull, so an idle queue costs only
// a struct. A seek or a reset increments the queue's epoch, which invalidates earlier fetches. A rebalance stops the Queue, with the same effect.
//
// Queues whose small answers arrive together are pulled with one request next. That joint pull does not wait, because a long poll of many queues would
// make the server look at all of them for each arrival. A queue that gets nothing from a joint pull has its own long poll next, which also reads the
// disk and reports errors. A server announces this extension in its answers; internal/transport/protocol/merge.go defines it.
//
// Goroutines: one for each queue while its pull waits for a connection or a heartbeat.
package fetch
