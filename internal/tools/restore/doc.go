// Package restore makes a data folder from a backup. It writes each shard's log and base, folds the views, and makes one new node the only member
// of all shards. The control shard comes first, because its layout says which other shards there were at the time.
//
// The original may still run, so the folder is marked as a copy: see [health.Restore].
package restore
