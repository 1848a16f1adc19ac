// Package salvaging implements a shard's side of `metaq cluster salvage`. After a cluster has lost most of its nodes, the surviving nodes
// can form a new cluster, which may lack the newest messages of the former cluster. If the disk of a lost node becomes readable again, the
// command sends those messages to the new cluster. This package stores them as new messages, each exactly once.
//
// Messages arrive in the order of the former cluster's log. Each new log entry also records where its last message was in that log. So a
// request may be repeated, and the data folders of several former nodes may be salvaged one after the other.
//
// Two kinds of message can also reach this cluster in another way. A message of an XA transaction branch is skipped if this cluster has
// committed the branch. A message from a spool (a file of sends that a node accepted while it reached no leader) is skipped if the spool's
// progress record shows that it was delivered. To allow these checks, such messages arrive with the log command of their original entry,
// and share no log entry with other messages.
package salvaging
