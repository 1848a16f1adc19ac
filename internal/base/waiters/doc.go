// Package waiters provides wait lists, so that a request that waits (a long poll) needs only a small struct in a list and no goroutine.
//
// A [List] belongs to the resource that is awaited, such as a queue. A request embeds a [Waiter] and adds it to the list, which is called
// parking. When the resource changes, for example by a new message, the waiter's Notify is called. The request then checks the resource
// again, and stays in the list until it calls [Waiter.Leave].
//
// A request must check the resource and park under one lock that blocks changes of the resource (in the broker, the shard's read lock).
// Otherwise the request could miss a change between the two steps.
package waiters
