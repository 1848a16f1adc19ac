// Package dedup is the view that knows which messages of a topic came lately, so that a copy of one is answered with
// the first instead of being stored. A topic has it when its attribute dedup says so ([Settings]).
//
// A topic's [Window] is a list of hashes and positions of its newest messages, in the order of the log, with a filter
// in memory in front that says in which blocks of it a hash may be. Whoever finds a hash there reads the record and compares (exact look-up), so equal hashes of
// different keys do no harm; no hash, nothing to read. How long ago a message came is read from the record too, so the
// list needs no times for each message.
//
// Messages on their way into the window stand in the same filter, with the places that they will have, so a look finds them too, and little is
// left to be done when they are folded.
//
// What counts ([Traits.Counts]) is told by the record alone: what clients send, at once or to be delayed, and what is
// committed of transactions. Half messages, delivered copies of delayed messages and retries do not. On the leader the
// hash comes with the batch (shard.Once), elsewhere it is made from the record.
//
// A window forgets its oldest messages as new ones come, two for each at the most, so that nothing takes long at once. The list is written with checkpoints, in blocks of 1,024; a block that is full is written once.
//
// Files: settings.go (attributes of a topic), view.go (fold), window.go (the list), arrivals.go (what is on its way there), index.go (hash → blocks
// of the list), time.go (when messages leave), record.go (what a record says), store.go (checkpoint, load).
package dedup
