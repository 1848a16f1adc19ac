// Package scram implements the server's computations for SCRAM (RFC 5802) with SHA-256 and SHA-512.
//
// A user may have several access keys (passwords), and the server must send the salt before it knows which key the client uses. So the salt
// is derived from the user's name, and is the same for all keys of the user. An unknown user gets a salt in the same way, which hides which
// users exist.
package scram
