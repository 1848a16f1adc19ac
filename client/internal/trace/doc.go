// Package trace collects message trace records in the format of RocketMQ's Java class TraceDataEncoder: the byte 1 separates fields, and
// the byte 2 ends a record. Several records travel in one trace message, whose keys are those of the traced messages. Sending is the
// caller's job.
package trace
