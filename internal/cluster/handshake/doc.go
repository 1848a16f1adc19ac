// Package handshake opens a connection between nodes, or from a command-line tool to a node: both sides prove that they know the cluster's
// shared secret, and negotiate whether to use TLS.
package handshake
