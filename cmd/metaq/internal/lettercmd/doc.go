// Package lettercmd implements the commands "list", "resend" and "dismiss" for dead letters, which are messages that a consumer group has
// failed to process and no longer retries. The commands call the server's administration API. If a server does not track which dead letters
// were resent or dismissed, "resend" sends the messages one by one, and the other commands fail.
package lettercmd
