// Package tokenbucket implements the token bucket behind the rate limits on messages, on disk reads, and on wrong passwords and signatures.
//
// A bucket may be in debt, so a request of any size passes once the earlier ones are paid for. It has no lock and reads no clock, because
// its callers check several buckets under one lock with one reading of their clock. The Limiter of golang.org/x/time/rate locks for each
// call and refuses requests that are larger than its burst; use that where a goroutine only has to be paced.
package tokenbucket
