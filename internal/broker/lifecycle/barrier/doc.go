// Package barrier keeps messages with the same order key in order while the number of a topic's queues changes (a resize). Producers choose
// a queue by hashing the key, so a resize moves keys from some queues to others.
//
// A [Barrier] is an offset in each queue that gains keys, just before the first message of a moved key. A group that consumes in order
// waits at the barrier until it has consumed the keys' older messages: those that were sent to the queues that lose keys, before the
// mapping of keys to queues changed. The queues that lose keys may be on other shards.
//
// Only a reader whose offset is exactly at a barrier is blocked. So no shard has to remember which groups have passed, and a barrier costs
// nothing while no reader waits at it. A barrier also applies to a group that reads the topic again later.
package barrier
