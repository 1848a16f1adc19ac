// Package feed sends a series of message bodies to a topic, pipelined and in order, for `metaq message send`. After a failure, it reports
// which messages were stored.
//
// Goroutines: one reads the source. That goroutine ends at the end of the source, or when its first read returns after sending has stopped.
package feed
