// Package guards tests that every request that stores, reads, acknowledges or moves a message is subject to every guard, that is, to every
// check that may refuse such a request.
//
// The test is a matrix. The rows are the kinds of requests, each a value of the type way. The rows are compared with the tables of request
// codes, HTTP routes, gRPC methods and Kafka requests, so a new request without a row fails the test. The columns are the guards, and the
// credentials with which an authorized user must be served. Each cell has its own topic and group on a cluster of three nodes, and sends
// its request through a node that leads no shard. Kafka requests go to the leader, as those of real Kafka clients do.
//
// If a guard does not apply to a request, the cell needs an exemption with a reason. The test then verifies that the request is served.
// docs/reference/security.md lists the exemptions.
package guards
