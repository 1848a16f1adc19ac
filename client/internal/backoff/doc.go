// Package backoff computes the pauses between a client's retries. They grow after each failure, and are randomized so that clients do not
// retry in step.
package backoff
