// Package flow groups the broker's packages that slow clients down: rate limits, circuit breakers, and the fair sharing of disk reads.
package flow
