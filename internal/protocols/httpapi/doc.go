// Package httpapi serves /api/v1: JSON over HTTP, described by an OpenAPI document that is generated from the Go types. The package has no
// business logic: a route identifies the caller and calls an operation of internal/usecases. The package also checks requests for the
// console and, in a cluster, forwards the administrative requests of both API and console to the leader of the control shard, which stores
// the cluster's metadata.
//
// Each area of the API has a file with its routes, and routes.go registers them. The routes are built at the first request, to keep startup
// fast.
//
// The node that receives a request refuses cross-origin changes from browsers. That node serves sends, receives and acknowledgements
// itself, through package gateway, and authenticates them against its own replica of the control shard. A change to a user or a topic waits
// up to 1 s until the nodes' replicas have applied the change. If a node's replica lags, or the leader has not confirmed for 10 s that the
// replica is current, the node forwards messaging requests to the leader too.
//
// The metaq commands use the same API. Commands that also work with Apache RocketMQ wrap the HTTP request in a request of RocketMQ's
// classic protocol (code CALL_API). The classic request carries a token or a signature, or else has the same rights as an unsigned
// administrative request of that protocol. It can reach only the routes that rules.go marks as classic.
package httpapi
