// Package barrier keeps the order of each key while a topic's keys move to other queues.
//
// A barrier lies in the queues that gain keys, before the first message of such a key. A group that consumes in order stops there until it has
// finished the queues that lose keys, up to the last message that was sent by the old route. Those queues may be on other shards.
//
// Only a reader that stands exactly at a barrier is held. So no shard has to remember which groups have passed, and a barrier costs nothing while
// nobody waits at it. It also holds for a group that reads the topic again later.
package barrier
