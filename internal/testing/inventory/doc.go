// Package inventory lists the kinds of state that nodes and shards store, and says what happens to each kind in each administrative action,
// such as a restore from a backup.
//
// Three tests keep the list accurate. The first, in this package, fails for a log command, table or file that belongs to no kind, and for a
// kind for which the effect of an operator action is not listed. The second compares the list with the table in
// docs/reference/disasters.md. The third, in test/cluster, checks each pair of kind and action on real processes.
package inventory
