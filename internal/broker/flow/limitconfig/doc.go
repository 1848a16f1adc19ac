// Package limitconfig defines the configuration of rate limits for topics, groups and users: the attribute names, the parsing of their
// values, and the levels of load shedding (degradation steps), at which an overloaded node reduces less important work. Package ratelimiter
// enforces the limits.
package limitconfig
