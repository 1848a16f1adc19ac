// Package leader calls typed operations at the leader of a shard, from any node: as a function call on the same node, and otherwise in CBOR
// over one connection to each other node. After an error, [refusal.NotExecuted] and [refusal.OutcomeUnknown] tell whether the operation may
// have run.
//
// A call is valid only in the Raft term of the leader that the caller knows, so a request that arrives late has no effect.
//
// Messaging, administration, the collection of metrics and the calls between shards all use this package. Only the operator's requests
// (package cluster/operator) take another way, because they must work without a leader.
//
//   - A call waits 4 s for an election, gives a deposed leader 2 s to answer, and ends after 28 s. If no leader came, the calls of the next
//     15 s do not wait.
//   - A call that was not executed is always repeated. A call whose outcome is unknown is repeated only if its operation may run twice. No
//     decision rests on the text of an error; a test in package archtest forbids that.
//   - A running operation can call back its caller ([Callback]). Notifications to clients and long HTTP responses travel that way, one part
//     at a time.
//
// The field names of an operation's types are part of the protocol between releases. internal/testing/archtest/testdata/operations.txt pins
// them.
package leader
