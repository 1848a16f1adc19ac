// Package branches prepares and ends XA branches, which send messages and acknowledge received ones in one shard.
//
// Each step is one synced entry. A step locks its XID and its leases from reading the views until that entry is applied or has failed, and the entry
// is bound to the term of that reading. An answer that follows from the absence of something is given only after an entry too, because a deposed
// leader may lack what its successor has.
package branches
