// Package restore creates a data folder from a backup. It writes each shard's log and base (a snapshot of the state from the part of the
// log that retention had deleted), rebuilds the indexes and tables from them, and makes one new node the only member of all shards. The
// control shard, which has the cluster's metadata, is restored first, because it lists the other shards that existed at the time.
//
// The original cluster may still be running, so the folder is marked as a copy: see [health.Restore].
package restore
