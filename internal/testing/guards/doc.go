// Package guards tests that no request can bypass a guard, which is any check by which the server may refuse a request. The test covers
// every request that stores, reads, acknowledges or moves a message.
//
// The test is a matrix. The rows are the kinds of requests, each a value of the type named way. The rows are compared with the tables of
// request codes, HTTP routes, gRPC methods, Kafka requests, AMQP methods and STOMP commands, so a new request without a row fails the test. There is a
// column for each guard, and a column for each kind of credentials with which an authorized user's request must succeed. Each cell has
// its own topic and group on a cluster of three nodes, and sends its request through a node that leads no shard. Kafka requests go to the
// leader, as those of real Kafka clients do.
//
// If a guard does not apply to a request, the cell needs an exemption with a reason. The test then verifies that the request is served.
// docs/reference/security.md lists the exemptions.
//
// The same rows show that no request gets bytes which the disk has damaged, and that none stores a message in a topic that fills the disk.
// They also show that none reads a body without the right to consume it, reads what was deleted, or sets a property that the server vouches for.
package guards
