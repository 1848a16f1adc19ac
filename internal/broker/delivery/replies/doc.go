// Package replies implements request-reply messaging: it delivers a consumer's reply to the client that sent the request. A delivery may
// take seconds, so each delivery has its own goroutine: see [Callbacks].
package replies
