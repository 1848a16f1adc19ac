// Package access knows who people are: users with passwords and roles, their sessions and their API tokens. All of a user is one record of the control
// shard, so every change is atomic and nothing outlives its user. Only hashes of secrets are kept.
package access
