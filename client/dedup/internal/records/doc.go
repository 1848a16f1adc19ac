// Package records builds the names under which a deduplication store records a message. The Java libraries use the same names;
// docs/reference/databases.md describes the format.
//
// Main type: [Names]. Goroutines: none. Files: none.
package records
