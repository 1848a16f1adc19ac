// Package merge collects a busy producer's asynchronous messages into batches, where the server has said that a batch changes nothing. Messages
// wait only while an earlier batch is unanswered, and for at most a millisecond.
//
// Goroutines: one for each Merger while messages wait.
package merge
