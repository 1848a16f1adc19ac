// Package httpapi serves /api/v1: JSON over HTTP, described by an OpenAPI document that is made from the Go types. It decides nothing: a route
// finds out who asks, and calls a use case. It also guards the console, and in a cluster passes the administrative requests of both on to
// the leader of the control shard.
//
// Each subject has a file with its routes, and a line in routes.go. The routes are built at the first request, so that they do not slow the start.
package httpapi
