// Package branches prepares and ends XA transaction branches, which send messages and acknowledge received messages in one shard.
//
// Each step (prepare, commit, rollback) is one synced log entry. A step locks the branch's XID and the leases of its received messages,
// from the time the step reads the shard's state until its entry is applied or has failed. The entry is stored only in the Raft term of
// that read. An answer such as "unknown branch" also waits until an entry is committed, because a deposed leader may lack what its
// successor has stored.
//
// The messages of a prepared branch are part of the log command that prepares the branch, and stay in memory. Unlike a commit of RocketMQ's
// transactional (half) messages, a commit of the branch therefore depends on no check with the producer, on no retention and on no disk
// read. The branch's leases are pinned: they never expire, and consumers cannot change them.
//
// The log stores the messages of an entry even if the entry's acknowledgements fail. A step that acknowledges messages therefore takes a
// shared lock that keeps leases from ending meanwhile.
package branches
