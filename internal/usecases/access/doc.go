// Package access manages users: people, who have passwords, sessions and API tokens, and service accounts. Both can have access keys and
// access rules.
//
// A user is stored as one record in the control shard, which has the cluster's metadata. A user with keys or rules has a second record,
// which all shards copy. Both records change in one log entry, so no credential outlives its user. Passwords and tokens are stored as
// hashes, and the secrets of keys as precomputed HMAC states.
package access
