// Package transactions commits and rolls back RocketMQ's transactional messages. If a transaction stays open, the package asks a producer
// for the decision (a check), and finally abandons a transaction that no producer decides.
//
// The message of an open transaction, called a half message, is written once and is invisible to consumers. Each check with the producer
// adds only a small command to the log. A commit is one log entry that contains both the visible message and the decision.
//
// The leader handles the decisions on one half message one at a time, before it writes them. A second commit that was written and then
// discarded would leave an unused offset in the queue. A batch of decisions is stored only if the Raft term has not changed since the
// leader read the transactions' state, and a new leader applies all earlier entries before it reads. A decision that is based on stale
// state is therefore rejected, together with the rest of its batch.
package transactions
