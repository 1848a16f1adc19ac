// Package bench loads servers by the classic protocol or gRPC and measures them: any that is compatible with RocketMQ.
//
//   - [Produce] sends over some connections: in a closed loop (a message is sent when one is answered, with a window of requests
//     under way), or by a fixed schedule, where latency counts from the moment a message was due, so that a server that stalls is
//     charged for all that should have been sent meanwhile (no coordinated omission).
//   - [Consume] pulls queues, or pops and acknowledges them, and checks each message: checksums, queue, offsets, and the numbers in the bodies, which show what was
//     lost, doubled or reordered.
//   - [E2E] does both and measures from when a message was due until a consumer had it.
//
// It shares the machine with what it measures, so it must cost little. Frames are copies of a template with a few digits patched
// (template.go); of an answer two numbers are read (reply.go), and one in a thousand is decoded. One goroutine for each connection
// reads what is there, then sends as much as was answered, in one write; it never waits for the socket to take bytes. The clock is
// read once for a bunch of answers, and nothing is allocated for a message. With an access key each request has its own signature (signing.go).
//
// With gRPC (grpc*.go) it uses the generated stubs, with a goroutine for each call in flight. The server chooses the queues, and consumers receive
// and acknowledge. [ServeEcho] is the baseline for such sends.
//
// It finds no brokers and makes no topics: a [Target] says where the queues are (package admin knows). It takes no part in
// rebalancing. It commits each transaction, and does not wait for delayed messages. It prints nothing.
//
// Goroutines of the classic protocol: one for each connection; a second one where there is a schedule, or while a socket does not take what is to be sent; one for the
// progress. All have ended when a function returns.
package bench
