// Package overflow is the stored form of properties that exceed a record's field: the largest ones stand in front of the body.
// docs/formats/entries.md has the layout. Whatever copies a record copies that form unchanged.
package overflow
