// Package leader calls typed operations at the leader of a shard, from any node: as a function call on the same node, and otherwise in CBOR over
// one connection to each other node. Errors tell by [refusal.NotExecuted] and [refusal.OutcomeUnknown] whether an operation may have run.
//
// A call is bound to the term in which the caller knows the leader, so a request that arrives late has no effect.
package leader
