// Package diskbudget shares the disk reads of a node fairly among consumer groups.
//
// A reader waits for a [Permit] from the node's [Budget], and reads. Only afterwards are the bytes counted against its group. A read of any
// size is therefore allowed, and a large read delays the group's later reads. A waiting reader reserves no resources. The next permit goes
// to the group that has read least, within the node's rate limit and the group's own limit. The server's own reads, such as queries and
// compaction, are counted together under the name [Server].
package diskbudget
