// Package tracedata reads the bodies of trace messages, in which RocketMQ's clients report the messages that they have sent and consumed.
// The server and the public package client/admin both use it. Its tests are those of ParseTrace in client/admin.
package tracedata
