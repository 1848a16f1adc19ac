// Package producer is the view (state computed from a shard's log) of the last batches that each idempotent producer has stored in a queue.
// A batch that is sent again gets the offset of the first attempt, also from a new leader.
//
// The view applies the log command ProducerBatch, which is in the same entry as the batch's messages. It forgets a producer a day after its
// last batch, and forgets the least recently used producers when there are too many.
package producer
