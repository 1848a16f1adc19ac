// Package match selects the messages of a queue that match a consumer's filter. Pulls and pops (receives with a lease) use the package. The
// work for one request is limited.
//
// For a tag filter, the package compares the tag hashes in the queue index, and then the tags themselves. For an SQL92 filter, it evaluates
// the condition. A pull that matches nothing returns the offset up to which it has scanned.
//
// A scan stops at the first message of an open Kafka transaction, and skips the messages of aborted ones.
//
// Filters are evaluated when a consumer reads. Evaluating them when a message is stored, into a bitmap of matching consumers, would slow
// every send and would help only the consumers that were known at that time.
package match
