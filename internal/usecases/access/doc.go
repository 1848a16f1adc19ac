// Package access manages users: people with passwords, sessions and API tokens, services, and the access keys and rules of both. A user is one record
// of the control shard, and one more that all shards copy if the user has keys or rules. Both change in one log entry, so nothing outlives its user.
// Passwords and tokens are stored as hashes, and the secrets of keys as signing states.
package access
