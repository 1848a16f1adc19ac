// Package resizing plans how an ordered topic gets other queues while its producers go on.
//
// A producer picks a key's queue by a hash modulo the number of queues in its route, and keeps that route for a while. A broker can tell neither the
// key nor the route from a send. So one barrier cannot part the old messages from the new ones in a queue that both gains and loses keys.
//
// A resize therefore takes two steps, in each of which no queue does both. First all keys gather in a few queues, the hub. Their number divides both
// the old and the new one, so the hub only gains keys. Then the keys spread over the new queues, and the hub only loses some. A step is left out
// if the hub is the old or the new route.
package resizing
