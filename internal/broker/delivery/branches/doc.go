// Package branches prepares and ends XA branches, which send messages and acknowledge received ones in one shard.
//
// Each step is one synced entry. A step locks its XID and its leases from reading the views until that entry is applied or has failed, and the entry
// is bound to the term of that reading. An answer that follows from the absence of something is given only after an entry too, because a deposed
// leader may lack what its successor has.
//
// A prepared branch keeps its messages in its command and in a view, not as half messages. So no check, retention or disk read stands
// before its commit. Its leases are pinned: they never expire, and no receipt changes them.
//
// The log stores the messages of an entry whatever becomes of its acknowledgements. That is why a branch shares the lock under which leases
// end.
package branches
