// Package storage contains what a shard keeps on disk: the commit log, Raft on top of that log, the views (indexes and tables computed from
// the log), and the spool files with sends that wait for a leader. Package shard joins log and views; start reading there.
package storage
