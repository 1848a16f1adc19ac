// Package records stores small typed tables in the log, such as users, approval requests and alarms. Every replica reads a [Table] from
// memory. Only the leader writes, and it can change several rows atomically, with compare-and-set. The code that uses a table must limit
// the table's size.
//
// The leader compares the row versions before it appends, one write at a time. The log contains no conditions, so its entries keep their
// meaning even if a part of the log is lost.
//
// A [Transfer] writes messages that come from outside the shard, as in an import, and the rows that track the transfer's progress, in the
// same log entry.
package records
