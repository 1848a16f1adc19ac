// Package inflight limits a producer's unfinished sends, and runs their completion callbacks. The producer's Flush and Close use the
// package to wait for all sends and callbacks.
//
// Goroutines: one for each [Gate] (the limiter of one producer) while callbacks wait to be run, and additional ones while callbacks block.
package inflight
