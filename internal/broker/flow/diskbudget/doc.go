// Package diskbudget shares the disk reads of a node among consumer groups.
//
// A reader waits for a [Turn], reads, and is charged afterwards, so a read of any size passes as debt. A waiting reader holds nothing. The next
// turn goes to the group that has read least, within the node's rate and the group's own limit. Reads of the server itself, such as queries and
// compaction, share the account [Server].
package diskbudget
