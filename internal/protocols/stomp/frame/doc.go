// Package frame reads and writes the frames of STOMP 1.0, 1.1 and 1.2, and negotiates the version and the heart-beats. It does no I/O, and
// does not check what commands and headers mean.
//
// A [Parser] takes the bytes of one connection in pieces of any size, and [Frame.Append] encodes a frame. Both depend on the [Version]:
//
//   - 1.2 escapes the backslash, the colon, LF and CR in headers. A CR that is not part of a line end is an error.
//   - 1.1 has no escape for CR, so a CR is written as it is. The parser accepts both forms.
//   - 1.0 has no escapes, and spaces after the colon of a header are not part of the value.
//
// CONNECT and CONNECTED have no escapes in any version. The command STOMP has them.
//
// As in RabbitMQ, lines may end with CRLF in all versions, a value may contain colons, and NULs between frames are ignored. RabbitMQ differs
// from the specifications, and from this package, in that it applies the escapes of 1.2 to all frames of all versions, and reads
// content-length only in SEND.
package frame
