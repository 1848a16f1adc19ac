// Package auth finds out who has sent a request of RocketMQ's classic protocol, and asks package admission whether the request is allowed.
//
// A request proves its sender by a signature, a token or the certificate of its connection, in that order. [Guard.Admit] then checks
// whether the sender may perform the request's action on every topic and group that the header names.
//
// In a cluster, frames reach the leader unchanged, and the leader verifies the signature of each. The node that has the client's connection
// verifies requests only until the first one with valid credentials ([Guard.Screen]). That node also verifies the client's heartbeat, which
// it replays to a new leader.
package auth
