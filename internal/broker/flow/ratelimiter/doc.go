// Package ratelimiter enforces the rate limits of topics, groups and users. The package also sheds load: while a node's sends are slow, the
// node reduces less important work in levels, called degradation steps.
//
// A [Service] keeps the token buckets of one shard in the leader's memory. Consumers' reads consult the service through package readgate.
// The sends of one event loop iteration consult it through a [Pass]. A [Node] has the state that all shards of a node share: the current
// degradation step, and the memory limit for sends that a rate limit has delayed.
package ratelimiter
