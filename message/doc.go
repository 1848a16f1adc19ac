// Package message defines what the server and the clients share: the stored encoding of a message, its properties and IDs, and the rules
// for topic and group names.
//
// # Contents
//
//   - [Record] is a stored message. [AppendRecord] encodes it and [Record.Parse] decodes it. The encoding is exactly the one that RocketMQ
//     stores and classic consumers read, so a record can be sent from the log without conversion.
//   - [Property], [Properties] and [AppendProperty] work on an encoded properties string in place. The Property… constants name the
//     well-known properties.
//   - [BatchReader] iterates over the messages of a client-side batch.
//   - [TagHash] computes the hash by which messages are filtered by tag.
//   - [AppendOffsetID], [ParseOffsetID] and [NewUniqueKey] create and parse message IDs.
//   - [ValidTopic], [ValidGroup], [RetryTopic] and related functions validate and derive names.
//
// The package does no I/O, starts no goroutines, and reads the clock only for unique keys. Compression, routing and network protocols are
// in other packages.
//
// # Performance
//
// AppendRecord, Record.Parse, Property, TagHash, BatchReader and AppendUniqueKey run at least once for every message and do not allocate.
// The slices that they return alias their input.
//
// # Files
//
//	record.go    Record, its encoding, and the fields that the log writer fills in
//	property.go  the properties string and the names of properties
//	batch.go     bodies of batch sends
//	id.go        offset IDs and unique keys
//	handle.go    recall handles of delayed messages
//	name.go      names of topics and groups
//	light.go     names of light queues
//	hash.go      the tag hash
//	sysflag.go   the bits of a record's sysFlag
//	errors.go    errors
package message
