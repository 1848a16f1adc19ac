// Package feed sends a series of bodies to a topic, pipelined and in order, for `metaq message send`. After a failure it says which were stored.
//
// Goroutines: one reads the source. It ends with the source, or with the first read that returns after the sending has ended.
package feed
