// Package trace collects message trace records in the format of RocketMQ's Java class TraceDataEncoder: the byte 1 separates fields, and
// the byte 2 ends a record. Several records are packed into one trace message, which carries the message keys of the traced messages. The
// caller sends the trace messages.
package trace
