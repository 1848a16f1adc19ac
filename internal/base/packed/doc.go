// Package packed encodes a stored message (a record) as its difference from an earlier record of the same topic. docs/formats/entries.md
// has the layout.
//
// The earlier record stays in RocketMQ's own (classic) encoding, and is called the base. The packed record is called a member. Expanding a
// member restores the classic record byte for byte, so a log position addresses a message in either encoding.
package packed
