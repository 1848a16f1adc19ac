// Package lettercmd has the commands for dead letters: list, resend and dismiss. They call the server's use cases.
// With a server that keeps no states of dead letters, resend sends them one by one, and the other commands fail.
package lettercmd
