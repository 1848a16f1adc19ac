// Package auth finds out who has sent a classic request, and asks admission whether the request is allowed.
//
// A request proves its sender by a signature, a token or the certificate of its connection, in that order. [Guard.Admit] then checks the
// action of the request's code against every topic and group that the header names.
//
// In a cluster, frames reach the leader unchanged, and the leader verifies the signature of each. The node that has the client's connection
// verifies requests only until the client has signed in ([Guard.Screen]), and the heartbeat that it replays to a new leader.
package auth
