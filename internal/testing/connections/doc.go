// Package connections has the test that every client protocol follows the rules for connections.
//
// The rows of its matrix are the protocols. They are compared with the server's table, so a protocol without a row fails. The columns are the
// ways in which a client can misbehave, a stop of the server, and a panic. Each cell has a server of its own that requires authentication.
// Clients that must not share limits connect from different loopback addresses, so the test runs only on Linux.
//
// Package archtest checks in addition that the protocols start all their goroutines with package panics.
package connections
