// Package barrier preserves the order of each key's messages while a resize moves a topic's keys to other queues.
//
// A [Barrier] is an offset in each queue that gains keys, just before the first message of a moved key. A group that consumes in order
// stops at the barrier until the group has finished the queues that lose keys, up to the last message that was sent by the old mapping of
// keys to queues. The queues that lose keys may be on other shards.
//
// Only a reader whose offset is exactly at a barrier is blocked. So no shard has to remember which groups have passed, and a barrier costs
// nothing while no reader waits at it. A barrier also applies to a group that reads the topic again later.
package barrier
