// Package branch is the view (state computed from a shard's log) of XA transaction branches: those that are prepared, those that an
// operator has committed or rolled back (heuristic decisions), and the outcomes of the most recently ended ones. A prepared branch has its
// messages in memory, so its commit needs no part of the log that retention may have deleted.
//
// Readers must hold the shard's state lock for reading. The shard holds that lock for writing while it applies log entries.
package branch
