// Package xatest makes XA requests for tests, as a transaction manager would: [Prepare] stores a branch with one message,
// and [Call] sends any of the five requests over the classic protocol.
package xatest
