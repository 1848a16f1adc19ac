// Package inflight bounds the sends that a producer has under way, calls their callbacks, and lets Flush and Close wait for both.
//
// Goroutines: one for each Gate while callbacks are due, and more while these wait.
package inflight
