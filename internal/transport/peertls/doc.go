// Package peertls is mutual TLS between programs that share a secret. Both derive the same Ed25519 key from the secret, and accept only a
// peer that has this key. The keys of each connection come from an ephemeral exchange, so recorded traffic stays unreadable if the secret
// becomes known later.
//
// [Conn] needs few system calls and has non-blocking writes, so the load generator (package tools/bench) also uses Conn for its TLS
// connections.
package peertls
