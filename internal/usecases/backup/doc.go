// Package backup is the server side of a backup: it chooses a consistent end position for each shard's log (a [Cut]), and serves the logs'
// bytes. Package tools/archive stores the backup.
//
// A backup copies committed frames (encoded log entries) from each shard's leader. Frames are immutable, so a later backup only checks that
// the last frame of the earlier backup is still in the log, and then copies the newer frames. The views (indexes and tables computed from
// the log) are not copied. Once retention has deleted the start of a log, a backup also copies a base: a small store with the state that
// the remaining log cannot reproduce (docs/formats/views.md).
//
// All logs are cut at the same point in time, without pausing writes. First each leader reports the end of its log and its current time.
// Then each leader moves its end position forward, to include the entries up to the latest of the reported times.
package backup
