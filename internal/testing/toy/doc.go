// Package toy is a complete client protocol for tests, and the example for a new one: each frame is a length followed by a JSON object.
//
// One call, server.Register(toy.Protocol), gives the protocol its port, TLS, access keys, limits and metrics. The tests of the packages
// conformance and connections run against this protocol too.
package toy
