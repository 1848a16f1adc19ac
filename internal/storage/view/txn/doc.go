// Package txn is the view (state computed from a shard's log) of transactional messages: those that are still undecided, and recently
// decided ones.
//
// An undecided message, called a half message, is an ordinary record in the system topic RMQ_SYS_TRANS_HALF_TOPIC, with its destination in
// its properties. The record is never rewritten. The command CheckTransaction records each time that the broker asks the producer for its
// decision (a check), and EndTransaction records the decision, in the same entry as the resulting message. The view applies the record and
// both commands. It indexes open transactions by log position and, for each producer group, by the time of the next check. The leader's
// broker sends the checks and abandons transactions; this package does not.
//
// A limited number of decisions is remembered for a limited time, so that a second commit or rollback of a transaction can be told the
// first outcome. Correctness does not depend on that, because only an open transaction can be committed.
//
// Readers must hold the shard's state lock for reading. The shard holds that lock for writing while it applies log entries.
package txn
