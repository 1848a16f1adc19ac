// Package dedup is the view of the messages that a topic got lately, so that a copy of one is answered with the first instead of being stored.
//
// A topic's [Window] lists hashes and positions in log order, behind a filter. A send makes a [Window.Claim], and [View.Admit] decides at the tail of the
// log, where it sees uncommitted messages too. Equal hashes are settled by comparing the records. What counts ([Traits.Counts]) follows from the record
// alone, so windows need no entries of their own.
//
// The hashes have 64 bits, and the filter consists of buckets of one cache line. Old slots of the filter are overwritten, which is cheaper
// than deleting from a hash table.
//
// The log writer shows each batch to this view before the queue index assigns offsets, so a duplicate takes no offset. If a comparison
// needs a disk read, the batch steps aside and later batches may overtake it. The writer blocks only while 16 batches are waiting. A
// duplicate is never acknowledged before its original is committed.
package dedup
