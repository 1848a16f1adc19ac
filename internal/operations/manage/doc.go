// Package manage has the use cases that span all shards, with plain types: what the HTTP API and the console show and change.
//
// A use case checks its caller's role, and runs an [Op] at the leader of each shard that it concerns: directly if that is this node, else over an
// authenticated stream between nodes. The brokers audit the changes. Lists name the shards that did not answer; a change fails if one does not,
// and can be repeated.
package manage
