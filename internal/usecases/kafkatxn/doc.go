// Package kafkatxn is the coordinator of Kafka's transactions. It runs at the leader of the control shard (the shard with the cluster's
// metadata), also without a port for Kafka, because an open transaction holds up the consumers of all protocols.
//
// The coordinator keeps a row for each transactional ID:
//
//		Empty ──first shard──▶ Ongoing ──EndTxn, timeout──▶ PrepareCommit, PrepareAbort ──all shards──▶ CompleteCommit, CompleteAbort
//
//	 1. Before a shard takes a transaction's first batch, the row lists that shard. Further batches need no coordinator.
//	 2. The offsets of a transaction wait in the control shard.
//	 3. The decision is stored in the row, and is final from then on.
//	 4. Each shard stores the decision together with its share of the offsets. A new coordinator repeats this step.
//
// All these writes are synced, so a transaction stays whole through a power cut with any durability.
//
// Within a term, the rows in memory are the truth. Their changes are written in order, many in one entry, and are repeated until they
// succeed. An answer waits for the writes that it depends on. A request that times out therefore has an unknown outcome, and is never
// reported as refused. Before a refusal, the coordinator confirms that it still leads.
//
// With KIP-890 the end of each transaction raises the producer's epoch, so a delayed request cannot affect the next transaction. Older
// clients keep their epoch and that risk.
package kafkatxn
