// Package diskbudget shares the disk reads of a node fairly among consumer groups.
//
// A reader waits for a [Permit] from the node's [Budget], reads, and is charged afterwards. A read of any size is therefore allowed,
// and may leave the group in debt. A waiting reader reserves no resources. The next permit goes to the group that has read least, within
// the node's rate limit and the group's own limit. The server's own reads, such as queries and compaction, share the account [Server].
package diskbudget
