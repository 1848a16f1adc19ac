// Package salvaging implements a shard's side of `metaq cluster salvage`: it stores the messages of a former cluster as new messages, each
// exactly once. The former cluster is one that the surviving nodes of a disaster have left to form this cluster.
//
// Messages arrive in the order of the former log. Each new log entry also records the origin of its last message in the former log. So a
// request may be repeated, and the data folders of several former nodes may be salvaged one after the other.
//
// Two kinds of message can also reach this cluster in another way. A message of an XA branch is skipped if the branch is committed here. A
// message from a spool (a file of sends that a node accepted while it reached no leader) is skipped if the spool's progress record shows
// that it was delivered. Such messages therefore share no log entry with other messages, and keep the log command of their original entry.
package salvaging
