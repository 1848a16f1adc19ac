// Package records keeps small typed tables in the log: users, applications, alarms and the like. Every replica reads them from memory; the leader
// changes them, several rows at once and by compare-and-set. Who uses a table bounds its size.
package records
