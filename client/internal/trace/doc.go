// Package trace collects trace records in the form of RocketMQ's TraceDataEncoder: records that end with the byte 2, of fields separated by the
// byte 1. Several records travel in one message, whose keys are those of the messages that they are about. Sending is the caller's job.
package trace
