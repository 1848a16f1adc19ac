// Package entry defines the commands that a log entry can contain besides messages.
//
// The payload of an entry's frame is a sequence of message records, whose count is in the frame's header, followed by a sequence of
// commands:
//
//	┌──────────┬──────────┬─────┬───────────┬───────────┬─────┐
//	│ record 1 │ record 2 │  …  │ command 1 │ command 2 │  …  │
//	└──────────┴──────────┴─────┴───────────┴───────────┴─────┘
//	command:  kind u8 │ length uvarint │ body (protobuf wire format)
//
// An entry is atomic: "publish these messages and commit this offset" is one entry. Its records are folded (applied to the views) before
// its commands.
//
// The leader puts everything into a command that folding needs; the time is the frame's timestamp. A command from an administrator also
// names that administrator.
//
// The package contains only data and its encoding. All commands implement [Command], [Append] encodes one, and [Reader] decodes a sequence.
// docs/formats/entries.md lists all fields.
//
// The commands are encoded by hand. They are few and small, so a generator would cost more than it saves.
package entry
