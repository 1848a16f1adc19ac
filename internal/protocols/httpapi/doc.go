// Package httpapi serves /api/v1: JSON over HTTP, described by an OpenAPI document that is made from the Go types. It decides nothing: a route
// finds out who asks, and calls a use case. It also guards the console, and in a cluster passes the administrative requests of both on to
// the leader of the control shard.
//
// Each subject has a file with its routes, and a line in routes.go. The routes are built at the first request, so that they do not slow the start.
//
// The node that a client reaches checks the origin of the request. It serves sends, receives and acknowledgements itself, through the
// gateway, and authenticates them by its own replica of the control shard. A change of a user or a topic waits up to 1 s for those
// replicas. A node whose replica trails, or has not been confirmed by the leader for 10 s, passes messaging on like administration.
//
// The metaq commands make the same requests. The commands that also work with Apache RocketMQ wrap them in a classic request (CALL_API),
// which carries their token or signature, or else has the rights of classic administration. That request reaches only the routes that
// rules.go marks as classic.
package httpapi
