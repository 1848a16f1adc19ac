// Package catalog implements an in-memory table of named rows, for configuration such as topics and groups. The table is a view (state that
// is computed from a shard's log): commands in the log put and delete the rows. The table counts its changes, and tracks which rows have
// changed since the last checkpoint, at which the rows were saved to disk.
//
// The main type is [Table]. A view such as view/topic or view/group supplies a [Definition]: the row type, the commands that change a row,
// and the key prefix in the shard's key-value store.
//
// Readers must hold the shard's state lock for reading. The shard holds that lock for writing while it applies log entries.
package catalog
