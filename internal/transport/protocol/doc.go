// Package protocol is the classic RocketMQ remoting protocol as data: frames, the two
// encodings of their headers, codes, typed headers and JSON bodies.
//
//   - [FrameSize] measures the frame at the front of a buffer, [Command.Decode] reads
//     it in place, [Command.Append] writes one. Both know the JSON and the binary
//     encoding. A Command is used again and again; then Decode does not allocate.
//   - [Ext] is the list of a command's ext fields. The typed headers, such as
//     [SendMessageRequest], read themselves from it and write themselves into it.
//     Their field names are the wire's with a capital letter (queueId is QueueId), so
//     that a search finds both.
//   - Req… and Resp… constants are the codes; [ReqName] and [RespName] name them.
//   - The bodies, such as [TopicRouteData] or [HeartbeatData], are Go structs.
//     [AppendJSON] writes them in the dialect of the Java library, which is not always
//     JSON (bare numbers and whole objects as keys), [AppendStandardJSON] in standard
//     JSON, and [ParseJSON] reads all that real clients send.
//
// No input or output, no goroutines, no clock. It does not know what a code does, it
// does not check names, and it never answers.
//
// zz_generated_*.go come from the definitions in defs/ by `go generate
// ./internal/transport/protocol`. A definition tells the fields of a header, which of them must
// be there, and what they mean; add a code or field there. defs/README.md explains the
// form.
//
// Decode, FrameSize and ParseJSON are total: any bytes give a value or an error that
// matches [ErrMalformed]. Depth is bounded, and the memory of a parsed body is bounded
// by a multiple of its size.
package protocol

//go:generate go run ./gen
