// Package secrecy keeps secrets off connections without TLS. A client signs an HTTP request with its access key in place of sending the
// secret ([Sign]), and sends passwords and tokens in plain text only to loopback ([OnlyLoopback]).
package secrecy
