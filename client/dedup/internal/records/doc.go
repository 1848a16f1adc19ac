// Package records names the records by which a store knows a message. The Java libraries use the same names; docs/reference/databases.md
// describes the format.
//
// Main type: [Names]. Goroutines: none. Files: none.
package records
