// Package record is the view (state computed from a shard's log) of small tables of versioned values, ordered by key. It applies the log
// command PutRecord, and does not know what the values mean.
//
// Readers must hold the shard's state lock for reading. The shard holds that lock for writing while it applies log entries.
package record
