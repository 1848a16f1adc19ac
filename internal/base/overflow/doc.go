// Package overflow defines how a message is stored if its properties do not fit into the properties field of the stored form (the record).
// The largest properties are then moved into a prefix of the body. docs/formats/entries.md has the layout. Code that copies a record leaves
// the prefix in the body.
package overflow
