// Package dedup is the view of the messages that a topic got lately, so that a copy of one is answered with the first instead of being stored.
//
// A topic's [Window] lists hashes and positions in log order, behind a filter. A send makes a [Window.Claim], and [View.Admit] decides at the tail of the
// log, where it sees uncommitted messages too. Equal hashes are settled by comparing the records. What counts ([Traits.Counts]) follows from the record
// alone, so windows need no entries of their own.
package dedup
