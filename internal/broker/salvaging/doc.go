// Package salvaging is a shard's side of `metaq cluster salvage`: it stores messages of a former cluster as new ones, once each.
//
// Messages come in the order of the former log. Each entry also holds the place of its last message, so a request may be repeated, and the data
// folders of several former nodes may follow each other.
package salvaging
