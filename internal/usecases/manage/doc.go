// Package manage administers topics, groups, clients and settings, for the HTTP API and the console. It also provides the calls to shard
// leaders and the pagination on which other packages of internal/usecases build, such as browse, deadletters and topology.
//
// Each administrative operation (a use case) authorizes its caller, and then runs an [Op] on the leader of each affected shard, through
// package leader. The brokers audit the changes. If a shard does not answer, an operation that lists something returns a partial result and
// names that shard. An operation that changes something fails, and can be retried.
//
// Use cases run on the leader of the control shard, which stores the cluster's metadata. That leader has the alarms and the latest
// measurements in memory.
package manage
