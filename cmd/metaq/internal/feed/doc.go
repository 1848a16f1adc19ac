// Package feed sends a series of message bodies to a topic, pipelined and in order, for `metaq message send`. After a failure, it reports
// which messages were stored.
//
// Goroutines: one reads the input. That goroutine ends at the end of the input. If sending stops earlier, the goroutine ends as soon as its
// current read returns.
package feed
