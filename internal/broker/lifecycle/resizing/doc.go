// Package resizing plans how to change the queues of an ordered topic while its producers keep sending.
//
// A producer picks a key's queue by a hash modulo the number of queues in its [Route], and caches the route for a while. A broker can
// derive neither the key nor the route from a send. So a single boundary offset (see package barrier) cannot separate old messages from new
// ones in a queue that both gains and loses keys.
//
// A [Resize] therefore takes two steps, and in each step a queue either gains keys or loses keys. First, all keys move to a few queues,
// called the hub. The hub's queue count divides both the old and the new count, so the hub only gains keys. Then the keys spread over the
// new queues, and the hub only loses keys. A step is skipped if the hub equals the old or the new route.
package resizing
