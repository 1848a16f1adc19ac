// Package scram implements the server's computations for SCRAM (RFC 5802) with SHA-256 and SHA-512.
//
// A user may have several keys, and the salt is sent before the client shows which key it has. So the salt is derived from the user's name.
// An unknown user gets a salt in the same way, which hides which users exist.
package scram
