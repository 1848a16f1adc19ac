// Package auth authenticates a request of RocketMQ's classic protocol, and asks package admission whether the request is allowed.
//
// The sender is identified by the request's signature, by its token, or by the TLS certificate of its connection, in that order of
// precedence. [Guard.Admit] then checks whether the sender may perform the request's action on every topic and group that the header names.
//
// In a cluster, frames reach the leader unchanged, and the leader verifies the signature of each. The node that has the client's connection
// verifies requests only until the first one with valid credentials ([Guard.Screen]). That node also verifies the client's heartbeats,
// because it resends the last heartbeat when the leader changes.
package auth
