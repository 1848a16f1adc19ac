// Package records keeps small typed tables in the log: users, applications, alarms and the like. Every replica reads them from memory; the leader
// changes them, several rows at once and by compare-and-set. Who uses a table bounds its size.
//
// The leader compares the versions, one write at a time. The log holds no conditions, so it means the same if a part of it is lost.
//
// A [Transfer] writes messages in one entry with the records of their progress.
package records
