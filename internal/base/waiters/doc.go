// Package waiters provides wait lists, so that a long poll is a small struct in a list and not a goroutine.
//
// A [List] belongs to the resource that is awaited, such as a queue. A request embeds a [Waiter] and parks it in the list. When something
// arrives, the waiter's Notify is called; the request then checks the resource again, and stays parked until it calls [Waiter.Leave]. A
// request checks and parks under a lock that excludes arrivals (in the broker, the shard's read lock), so no arrival can be missed in
// between.
package waiters
