// Package protocol defines the data of RocketMQ's classic remoting protocol: frames, the two header encodings, codes, typed headers and
// JSON bodies.
//
//   - [FrameSize] measures the frame at the front of a buffer, [Command.Decode] reads a frame in place, and [Command.Append] writes one.
//     Both support the JSON and the binary encoding. Decode does not allocate when a Command is reused.
//   - [Ext] is the list of a command's extFields, the key-value pairs in its header. Typed headers, such as [SendMessageRequest], decode
//     from an Ext and encode into one. Their field names are the wire names with a capital letter (queueId is QueueId), so that a search
//     finds both.
//   - The Req… and Resp… constants are the codes; [ReqName] and [RespName] return their names.
//   - Bodies, such as [TopicRouteData] or [HeartbeatData], are Go structs. [AppendJSON] writes them in the dialect of the Java library,
//     which is not always valid JSON (bare numbers and whole objects as keys). [AppendStandardJSON] writes standard JSON, and [ParseJSON]
//     reads every form that real clients send.
//
// The package does no I/O, starts no goroutines and reads no clock. It does not handle requests or validate names.
//
// `go generate ./internal/transport/protocol` writes zz_generated_*.go from the definitions in defs/. A definition lists the fields of a
// header, which of them are required, and what they mean. Add new codes and fields there; defs/README.md explains the format.
//
// Decode, FrameSize and ParseJSON accept any bytes, and return either a value or an error that matches [ErrMalformed]. Nesting depth is
// bounded, and the memory of a parsed body is bounded by a multiple of its size.
package protocol

//go:generate go run ./gen
