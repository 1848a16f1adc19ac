// Package limitconfig is the rate limits of topics, groups and users as data: their attributes, how their values are read, and the steps of
// degradation. Package ratelimiter enforces them.
package limitconfig
