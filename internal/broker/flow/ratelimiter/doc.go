// Package ratelimiter enforces the rate limits of topics, groups and users, and degrades a node whose sends wait long.
//
// A [Service] has the token buckets of one shard, in the leader's memory. Admission asks it as a gate for readers, and by a [Pass] for sends. The [Node]
// is what the shards of a node share: the step of degradation, and the bound on held sends.
package ratelimiter
