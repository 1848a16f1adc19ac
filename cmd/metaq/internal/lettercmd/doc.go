// Package lettercmd implements the commands for dead letters: list, resend and dismiss. The commands call the server's administration API.
// If a server does not track the states of dead letters, resend sends the letters one by one, and the other commands fail.
package lettercmd
