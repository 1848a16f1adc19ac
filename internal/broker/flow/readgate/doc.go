// Package readgate decides, before a consumer's request reads a queue, whether the consumer group may take messages now, and how many. A
// gate is one such check, for example a rate limit or a circuit breaker. A [Set] combines the answers of several gates.
//
// A request that may not read is blocked: the request waits in its long poll, and new messages do not wake it. A blocked request checks
// again at the time that the gate has named, or after a second. On timeout it gets the same response as a request at the end of its queue.
package readgate
