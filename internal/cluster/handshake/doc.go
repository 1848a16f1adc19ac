// Package handshake opens a connection between nodes, or from a command-line tool to a node: both sides prove that they have the cluster
// secret, and agree on TLS.
package handshake
