// Package replies gives the reply to a request to the client that asked.
// That may take seconds, so each has a goroutine: see [Callbacks].
package replies
