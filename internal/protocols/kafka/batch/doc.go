// Package batch converts between Kafka's record batches and MetaQ's messages. The log stores only the latter, so all protocols see the same
// messages.
//
// The conversion is reversible. Keys and headers that are plain text become the properties that RocketMQ's consumers expect, and all others
// are encoded in Base64. docs/reference/kafka.md has the rules.
package batch
