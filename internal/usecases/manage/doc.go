// Package manage has the administrative use cases of topics, groups, clients and settings, for the HTTP API and the console. It also
// provides the operations, pages and cursors on which other use case packages build, such as browse, deadletters and topology.
//
// A use case authorizes its caller, and then runs an [Op] on the leader of each affected shard, through package leader. The brokers audit
// the changes. A list names the shards that did not answer. A change fails if a shard does not answer, and can be retried.
//
// Use cases run on the leader of the control shard, which has the alarms and samples in memory.
package manage
