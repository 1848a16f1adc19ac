// Command hello sends one message to a server on this machine and consumes it. Start the server with `make run`, then `go run ./examples/hello`.
//
// main.go is meant to be copied as the start of a new program. The tests of the module's root package run it.
package main
