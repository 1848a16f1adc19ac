// Package wire encodes and decodes AMQP 0-9-1 as RabbitMQ 4.2 speaks it, for both servers and clients. It does no I/O, and does not know
// the state of a connection: the caller checks the order of frames.
//
// To read, pass the first [FrameHeadBytes] of a frame to [MeasureFrame], and the whole frame to [ParseFrame]. Depending on the frame's
// type, its payload then goes to [Decoder.Method] or [ParseContentHeader], or is part of a body. A decoded method has no reference to the
// input. A [Frame], [Properties] and the result of [ParseTable] refer to the input, as do the values read from them.
//
// To write, use the Append functions. They add whole frames to the caller's buffer, and leave its length unchanged if they fail.
//
// [Table], [Array] and [Properties] hold validated bytes, and are never changed in place. So a message keeps the types, order and
// duplicates of its headers, and reading a field cannot fail. Their zero values are empty.
//
// Every error is an [*Error] with the reply code that RabbitMQ sends for the same input. These cases differ:
//
//   - RabbitMQ drops the connection without a reply if a method is unknown. Here that is [CommandInvalid], as for a method that it
//     knows and does not serve.
//   - RabbitMQ also drops it if a method on a channel other than 0 has a malformed table. Here that is [InternalError], as on channel 0.
//   - RabbitMQ treats NaN and the infinities as malformed. Here they are valid.
//   - RabbitMQ accepts surrogates and code points above U+10FFFF in names. Here they are a [FrameError], like other invalid UTF-8.
//   - RabbitMQ does not limit the nesting of tables. Here more than [MaxDepth] levels are a [SyntaxError].
package wire
