// Package salvaging is a shard's side of `metaq cluster salvage`: it stores messages of a former cluster as new ones, once each.
//
// Messages come in the order of the former log. Each entry also holds the place of its last message, so a request may be repeated, and the data
// folders of several former nodes may follow each other.
//
// Two kinds of message can reach this cluster in another way too. That of an XA branch is skipped if the branch is committed here, and that of a
// spool if the spool's record has passed it. So such messages share no entry with others, and carry the command of their entry.
package salvaging
