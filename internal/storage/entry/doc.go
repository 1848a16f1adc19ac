// Package entry defines the commands that a log entry can contain besides messages.
//
// An entry is stored as one frame of the commit log. The frame's payload is a sequence of message records, whose count is in the frame's
// header, followed by a sequence of commands:
//
//	┌──────────┬──────────┬─────┬───────────┬───────────┬─────┐
//	│ record 1 │ record 2 │  …  │ command 1 │ command 2 │  …  │
//	└──────────┴──────────┴─────┴───────────┴───────────┴─────┘
//	command:  kind u8 │ length uvarint │ body (protobuf wire format)
//
// An entry is atomic: "publish these messages and commit this offset" is one entry. Its records are applied to the views (the indexes and
// tables computed from the log) before its commands.
//
// A command contains everything that is needed to apply it, so all replicas get the same result. A command that needs the current time uses
// the frame's timestamp. A command from an administrator also names that administrator.
//
// The package contains only data and its encoding. All commands implement [Command], [Append] encodes one, and [Reader] decodes a sequence.
// docs/formats/entries.md lists all fields.
//
// The commands' encoders and decoders are not generated: the commands are too few and too small to justify a protobuf generator.
package entry
