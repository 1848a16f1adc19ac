// Package tokenbucket implements the token bucket behind the rate limits on messages, on disk reads, and on wrong passwords and signatures.
//
// A bucket's balance may become negative, so a request of any size is allowed once the tokens of earlier requests have been refilled. A
// bucket has no lock and reads no clock, because its callers check several buckets under one lock with one reading of their clock.
//
// To only slow a goroutine down, use the Limiter of golang.org/x/time/rate instead. That Limiter locks for each call, and refuses requests
// that are larger than its burst.
package tokenbucket
