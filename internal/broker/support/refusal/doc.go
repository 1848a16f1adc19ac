// Package refusal describes why a request was refused, independently of any protocol. Each protocol handler maps a [Reason] to its own
// error code.
package refusal
