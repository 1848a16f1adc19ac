// Package fetch prefetches the messages of a consumer's queues, and tracks which messages the application has finished. The type parameter
// M is a decoded message.
//
// Each [Queue] has at most one pull in flight. The goroutine that reads the broker connection handles the response and sends the next pull,
// so a queue needs no goroutine of its own. A seek or an offset reset increments the queue's epoch, a counter whose change invalidates the
// messages fetched earlier. A rebalance that takes the queue away stops the Queue, which also invalidates those messages.
//
// A joint pull is one request that reads several queues. The package uses a joint pull after small responses for several queues have
// arrived together. The server answers a joint pull at once, because a long poll of many queues would have to check all of them for each
// new message. A queue that gets nothing from a joint pull goes back to ordinary long polls: only for those does the server read the disk
// and report errors. A server announces its support for joint pulls in its responses; internal/transport/protocol/merge.go defines this
// protocol extension.
//
// Goroutines: one for each queue while its pull waits for a connection or a heartbeat.
package fetch
