// Package storage contains what a shard keeps on disk: the commit log, Raft on top of that log, the views that are computed from the log,
// and the files of a spool. Package shard joins log and views; start reading there.
package storage
