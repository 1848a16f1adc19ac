// Package packed delta-encodes stored messages (records) to save space: a packed record contains only its differences from an earlier
// record of the same topic. docs/formats/entries.md has the layout.
//
// The earlier record stays in RocketMQ's own (classic) encoding, and is called the base. The packed record is called a member. Expanding
// (decoding) a member restores the classic record byte for byte, so a message has the same log position in both encodings.
package packed
