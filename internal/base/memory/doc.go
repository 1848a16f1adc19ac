// Package memory limits the memory that the requests of a node use together, and shares that memory fairly among clients.
//
// Each request has a [Reservation], which is also the request's context.Context. The request reserves bytes from the [Budget] before it
// allocates them, and waits if none are available. These rules apply:
//
//   - A request that has reserved at most [Free] bytes is not counted and never waits.
//   - A client, which is an IP address, gets at most half of the budget. The client with the least reserved memory is served next.
//   - A request counts as running while it has counted memory and is not waiting for more. A request may exceed its client's half if the
//     client has no other running request, and may exceed the budget if no request is running at all. So a request of any size is served,
//     and requests that keep their memory while they wait for more cannot deadlock.
//   - While other requests wait for memory, a request whose client has stopped sending or reading is interrupted, and a long poll with
//     reserved memory ends early.
//
// The number of concurrent disk reads is limited, so a task that is reading the disk must not wait for memory. If memory is short, such a
// task stops, waits for the memory, and runs again from the start (see [Metered]).
//
// In a cluster, before a shard's leader sends a large result to another node, the leader asks that node to reserve the memory. A producer's
// send is counted only at the node that has the producer's connection, so nodes do not wait for each other.
package memory
