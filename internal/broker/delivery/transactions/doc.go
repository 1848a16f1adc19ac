// Package transactions commits and rolls back transactional messages, checks open transactions with their producers, and gives up the
// transactions that nobody decides.
//
// The message of an open transaction, called a half message, is written once and is invisible to consumers. Each check with the producer
// adds only a small command to the log. A commit is one log entry that contains both the visible message and the decision.
//
// The leader serializes the decisions on a half message before it writes them, because discarding a second commit afterwards would leave a
// hole in the queue. A batch of decisions is stored only in the Raft term in which the leader read the transactions' state, and a new
// leader applies all earlier entries first. A decision that rests on stale state is therefore rejected, together with the rest of its
// batch.
package transactions
