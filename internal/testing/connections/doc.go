// Package connections has the test that every client protocol follows the rules for connections that package frontend describes.
//
// The test is a matrix whose rows are the protocols. The rows are compared with the server's table of protocols, so a protocol without a
// row fails the test. The columns are the ways in which a client can misbehave, a stop of the server, and a panic. Each cell has a server
// of its own that requires authentication. Clients that must not share limits connect from different loopback addresses, so the test runs
// only on Linux.
//
// Package archtest checks in addition that the protocols start all their goroutines through base/panics, which recovers panics.
package connections
