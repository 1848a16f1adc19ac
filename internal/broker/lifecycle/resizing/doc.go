// Package resizing plans how to change the number of a topic's queues while producers keep sending, so that messages with the same order
// key stay in order.
//
// A producer picks a key's queue by a hash modulo the number of queues in the topic's [Route], and caches the route for a while. So during
// a change, producers with the old and the new route send at the same time, and the broker cannot tell from a send which key or route was
// used. Package barrier makes consumers wait at one offset in each queue that gains keys. One offset cannot separate old messages from new
// ones if the queue also loses keys.
//
// A [Resize] therefore takes two steps, and in neither step does a queue both gain and lose keys. First, all keys move to a few queues,
// called the hub. The hub's queue count divides both the old and the new count, so the hub only gains keys. Then the keys spread over the
// new queues, and the hub only loses keys. A step is skipped if the hub equals the old or the new route.
package resizing
