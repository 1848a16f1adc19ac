// Package xatest makes XA requests for tests, as a transaction manager would: [Prepare] stores a branch with one message, and [Call] sends
// any of the five XA requests over RocketMQ's classic protocol.
package xatest
