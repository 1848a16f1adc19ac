// Package catalog is the shared implementation of the configuration views. A view is state that is computed from a shard's log; here it is
// a table of named rows that log commands put and delete. The table counts its changes, and tracks which rows have changed since the last
// checkpoint.
//
// The main type is [Table]. A view such as view/topic or view/group supplies a [Definition]: the row type, the commands that change a row,
// and the key prefix in the shard's key-value store.
//
// Readers must hold the shard's state lock for reading. The shard holds that lock for writing while it applies log entries.
package catalog
