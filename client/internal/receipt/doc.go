// Package receipt parses receipts, and builds the requests that contain them. A receipt (RocketMQ's POP_CK) is the string that identifies a
// consumer's lease of a received message.
package receipt
