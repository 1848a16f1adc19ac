// Package branches prepares and ends XA transaction branches, which send messages and acknowledge received messages in one shard.
//
// Each step (prepare, commit, rollback) is one synced log entry. A step locks its XID and its leases from the time it reads the views until
// its entry is applied or has failed, and the entry is bound to the Raft term of that read. An answer that depends on the absence of
// something also waits for an entry, because a deposed leader may lack what its successor has.
//
// A prepared branch keeps its messages in its command and in a view, not as half messages. Its commit therefore depends on no check,
// retention or disk read. Its leases are pinned: they never expire, and no receipt changes them.
//
// The log stores the messages of an entry even if the entry's acknowledgements fail. A branch therefore takes a shared lock that keeps
// leases from ending.
package branches
