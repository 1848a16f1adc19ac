// Package breaker implements a circuit breaker for each consumer group. A breaker trips when the group fails to process most messages at
// the first attempt.
//
// If the group's configuration asks for it, a tripped breaker stops delivery and lets a few probe messages through after growing pauses.
// The other messages wait in their queues and do not use up their delivery attempts. Each shard has its own [Service] and decides
// independently.
package breaker
