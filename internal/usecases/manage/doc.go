// Package manage has the administrative use cases of topics, groups, clients and settings, with plain types: what the HTTP API and the
// console show and change. It is also the base of the packages for other subjects, such as browse, deadletters and topology, which use its
// operations, pages and cursors.
//
// A use case admits its caller, and runs an [Op] at the leader of each shard that it concerns, by way of package leader.
// The brokers audit the changes. Lists name the shards that did not answer; a change fails if one does not,
// and can be repeated.
//
// Use cases run on the leader of the control shard, which has the alarms and samples in memory.
package manage
