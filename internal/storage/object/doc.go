// Package object writes and reads the objects of the archive, which keeps old messages in a bucket or folder. An object has the messages of
// one topic from one part of a shard's log, sorted by queue, in blocks that are compressed one by one. docs/formats/archive.md has the
// layout.
//
// The package does no I/O: a reader fetches the end of the file for the [Table], which says where the blocks are.
package object
