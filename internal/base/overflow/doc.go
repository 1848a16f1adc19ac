// Package overflow defines the stored form of properties that are too large for the properties field of a stored message (a record): the
// largest properties are moved into a prefix of the body. docs/formats/entries.md has the layout. Code that copies a record copies this
// form unchanged.
package overflow
