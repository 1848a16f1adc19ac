// Package producertxn is the view (state computed from a shard's log) of producer transactions, which are Kafka's transactions.
//
// The messages of a transaction are stored in their queues like any others. The command TransactionBatch, in the same entry, adds their
// offsets to the transaction. The command EndProducerTransaction forgets those offsets for a commit, and turns them into aborted ranges
// otherwise. Readers get both facts from package isolation, so the log has no markers that take offsets.
//
// The view remembers the last ended transaction of each producer. A batch or an end that was delayed therefore cannot open that
// transaction again, or affect the next one.
package producertxn
