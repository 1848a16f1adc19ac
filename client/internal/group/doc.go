// Package group makes the requests of one member of a consumer group that need no message: who else is in the group, which queues the servers assign,
// the locks of ordered queues, and the bounds of a queue.
//
// The packages fetch, pop, progress, origin and retry work for a [Member].
package group
