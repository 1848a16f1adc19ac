// Package limitconfig defines the configuration of rate limits for topics, groups and users: the attribute names, the parsing of their
// values, and the degradation steps of an overloaded node. Package ratelimiter enforces the limits.
package limitconfig
