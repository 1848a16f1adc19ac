// Package toy is a complete client protocol for tests, and the example for a new one: JSON objects behind their length.
//
// It gets its port, TLS, keys, limits and metrics from one row, server.Register(toy.Protocol). Package conformance plays its scenarios with
// the toy, and package connections its matrix.
package toy
