// Package inflight limits a producer's unfinished sends, runs their callbacks, and lets Flush and Close wait for both.
//
// Goroutines: one for each [Gate] (the limiter of one producer) while callbacks are due, and more while callbacks block.
package inflight
