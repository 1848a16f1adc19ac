// Package flow is the folder of the part of the broker that slows clients down: rate limits, circuit breakers, and the shares of disk
// reads.
package flow
