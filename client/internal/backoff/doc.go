// Package backoff has the pauses between the attempts of a client: they grow after each failure, and vary so that clients do not act in step.
package backoff
