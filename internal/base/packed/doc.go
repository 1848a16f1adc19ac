// Package packed stores a record as its difference from an earlier record of the same topic. docs/formats/entries.md has the layout.
//
// The earlier record stays in the classic encoding, and is the base. The later one is a member. Expanding a member gives the classic record, byte
// for byte, so a position is the address of a message in either encoding.
package packed
