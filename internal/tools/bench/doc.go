// Package bench generates load and measures any server that is compatible with RocketMQ, over RocketMQ's classic protocol or gRPC.
//
//   - [Produce] sends over several connections. In a closed loop, each response triggers the next send, with a window of requests in
//     flight. With a fixed schedule, latency counts from the time at which a message was due, so a stall of the server shows in the latency
//     of every send that it delayed (no coordinated omission).
//   - [Consume] pulls messages, or pops and acknowledges them. It checks each message's checksums, queue and offset, and uses the sequence
//     numbers in the bodies to detect loss, duplication and reordering.
//   - [E2E] does both, and measures the time from when a message was due until a consumer received it.
//
// The generator shares the machine with the server, so it must be cheap. Each frame is a copy of a template with a few digits patched
// (template.go). Only two numbers of a response are read (reply.go), and one response in a thousand is fully decoded. One goroutine for
// each connection reads the available responses, and then sends one new request for each response, all in one write; that goroutine never
// blocks on a write. The clock is read once for each batch of responses, and nothing is allocated for a message. With an access key, each
// request is signed separately (signing.go).
//
// With gRPC (grpc*.go), the package uses the generated stubs, with a goroutine for each call in flight. The server chooses the queues, and
// consumers receive and acknowledge messages. [ServeEcho] answers sends without storing them, which measures the cost of gRPC alone.
//
// The package does not discover brokers or create topics: the caller passes a [Target], which it can look up with package client/admin. The
// package takes no part in rebalancing, commits every transaction, does not wait for delayed messages, and prints nothing.
//
// Goroutines of the classic protocol: one for each connection; a second one if sends follow a fixed schedule, or while the socket's send
// buffer is full; and one for progress reports. All goroutines have ended when a function returns.
package bench
