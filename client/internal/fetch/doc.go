// Package fetch pulls the messages of a consumer's queues ahead of their consumption, and tracks which messages are done. The type
// parameter M is a decoded message.
//
// Each [Queue] has at most one pull in flight. The connection's goroutine takes the answer and sends the next pull, so an idle queue costs
// only a struct. A seek or a reset increments the queue's epoch, a counter whose change invalidates earlier fetches. A rebalance stops the
// Queue, with the same effect.
//
// If small answers for several queues arrive together, the next pull of those queues is one joint request. A joint pull does not wait,
// because a long poll of many queues would make the server look at all of them for each arrival. A queue that gets nothing from a joint
// pull returns to its own long poll, for which the server also reads the disk and reports errors. A server announces its support for joint
// pulls in its answers; internal/transport/protocol/merge.go defines this protocol extension.
//
// Goroutines: one for each queue while its pull waits for a connection or a heartbeat.
package fetch
