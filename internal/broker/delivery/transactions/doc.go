// Package transactions commits and rolls back transactional messages, checks open transactions with their producers, and gives up the
// transactions that nobody decides.
//
// A half message is written once, and each check adds only a small command. A commit is one entry that contains both the visible message
// and the decision.
//
// The leader serializes the decisions on a half message before it writes them, because discarding a second commit afterwards would leave a
// hole in the queue. The batch is bound to the Raft term in which the leader read its views, and a new leader applies all earlier entries
// first. A decision that rests on stale state is therefore rejected, together with the rest of its batch.
package transactions
