// Package memory shares a node's memory among the requests that need much of it.
//
// Each request has a [Reservation], which is also its context. The request reserves bytes from the [Budget] before it allocates them, and
// waits if none are available. These rules apply:
//
//   - A request that has reserved at most [Free] bytes is not counted and never waits.
//   - A client, which is an IP address, gets at most half of the budget. The client with the least reserved memory is served next.
//   - A request may exceed that half if its client has no other request running, and may exceed the budget if no request is running at all.
//     So a request of any size is served, and requests that keep their memory while they wait for more cannot deadlock.
//   - While other requests wait, a request whose client has stopped sending or reading is interrupted, and a long poll with reserved memory
//     ends early.
//
// A task that occupies one of the limited slots for disk reads never waits for memory there: it stops, waits, and runs again (see
// [Metered]). Before a shard's leader sends a large result to another node, it asks that node to reserve the memory. A send is counted only
// at the node that has the client's connection, so nodes do not wait for each other.
package memory
