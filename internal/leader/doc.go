// Package leader calls typed operations at the leader of a shard, from any node: as a function call on the same node, and otherwise in CBOR over
// one connection to each other node. Errors tell by [refusal.NotExecuted] and [refusal.OutcomeUnknown] whether an operation may have run.
//
// A call is bound to the term in which the caller knows the leader, so a request that arrives late has no effect.
//
// Messaging, administration, samples and the calls between shards all use this package. Only the operator's requests (package
// cluster/operator) take another way, because they must work without a leader.
//
//   - A call waits 4 s for an election, gives a deposed leader 2 s to answer, and ends after 28 s. If no leader came, the calls of the next
//     15 s do not wait.
//   - A call that was not executed is always repeated. A call whose outcome is unknown is repeated only if its operation may run twice. No
//     decision rests on the text of an error; archtest forbids that.
//   - An operation can ask its caller questions. Sessions and long HTTP answers travel that way, one part at a time.
//
// The field names of an operation's types are part of the protocol between releases. internal/testing/archtest/testdata/operations.txt pins
// them.
package leader
