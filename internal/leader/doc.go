// Package leader is the cluster's internal RPC: any node can call a typed operation at the leader of a shard. If the leader is on the same
// node, the call is a function call. Otherwise the call is encoded in CBOR, and sent over the one connection to the leader's node. After an
// error, [refusal.NotExecuted] and [refusal.OutcomeUnknown] tell whether the operation may have run.
//
// A call is valid only in the Raft term of the leader that the caller knows, so a request that arrives after another election has no
// effect.
//
// Messaging, administration, the collection of metrics and the calls between shards all use this package. Only the operator's requests
// (package cluster/operator) bypass this package, because they must work without a leader.
//
//   - A call waits up to 4 s for a leader to be elected, waits 2 s for the answer of a leader that has been replaced, and times out after
//     28 s in total. If no leader was elected in time, the calls of the next 15 s do not wait for one.
//   - A call that was not executed is always repeated. A call whose outcome is unknown is repeated only if its operation may run twice. The
//     code never inspects the text of an error to decide this; a test in package archtest forbids that.
//   - A running operation can call back its caller ([Callback]). Notifications to clients and long HTTP responses travel that way, one part
//     at a time.
//
// The field names of an operation's types are part of the protocol between releases. A test compares them with
// internal/testing/archtest/testdata/operations.txt.
package leader
