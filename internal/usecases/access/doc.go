// Package access manages users. A user is either a person, who has a password, login sessions and API tokens, or a service account. Both
// kinds can have access keys and access rules.
//
// A user is stored as one record in the control shard, which has the cluster's metadata. A user with keys or rules has a second record,
// which all shards copy. Both records change in one log entry, so no credential outlives its user. Passwords and tokens are stored as
// hashes, and the secrets of keys as precomputed HMAC states.
package access
