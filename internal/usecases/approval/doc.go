// Package approval implements the approval workflow for topics, consumer groups and producer groups. The server's approval policy, called
// its [Environment], says whether approval is required. An [Application] is a user's request for a topic or group. Rules approve the
// application, refuse it, or leave it to a reviewer.
//
// An approval results in a permit: a stored record that allows the use of the topic or group. Each shard's broker enforces the permits
// locally. The broker keeps the permits in memory, and caches the result of the check for each topic.
package approval
