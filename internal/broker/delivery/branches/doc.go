// Package branches makes a shard a participant in XA (two-phase commit) transactions. A branch is the shard's part of one such transaction:
// messages to send, and received messages to acknowledge. An XID identifies the branch.
//
// Each step (prepare, commit, rollback) is one log entry that is synced to the disk. A step first reads the shard's state. From then until
// its entry is applied or has failed, the step locks the XID and the leases of the messages that the branch acknowledges. The entry is
// stored only if the Raft term has not changed since the read. Even an answer that changes nothing, such as "unknown branch", waits until
// an entry is committed, because a deposed leader may lack what its successor has stored.
//
// The messages of a prepared branch are part of the log command that prepares the branch, and stay in memory. Committing a branch therefore
// needs no disk read and no check with the producer, and works even after retention has deleted that part of the log. RocketMQ's
// transactional messages differ in all three respects. The leases of the messages that a prepared branch acknowledges are pinned: they
// never expire, and consumers cannot change them.
//
// If an acknowledgement in a log entry fails because its lease has ended, the entry's messages are still stored. To keep a branch atomic, a
// step that acknowledges messages therefore takes a shared lock that keeps all leases from ending until the step is done.
package branches
