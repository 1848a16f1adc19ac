// Package records stores small typed tables in the log, such as users, approval requests and alarms. Every replica reads a [Table] from
// memory. Only the leader writes, and it can change several rows atomically, with compare-and-set. The code that uses a table must limit
// the table's size.
//
// The leader runs one write at a time, and does the version check of compare-and-set before it appends to the log. The log entries
// themselves are unconditional, so they have the same effect even if an earlier part of the log is lost.
//
// A [Transfer] stores messages that are copied from elsewhere, as in an import. Each of its log entries contains both messages and the rows
// that record how far the copy has come.
package records
