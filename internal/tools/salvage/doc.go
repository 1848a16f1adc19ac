// Package salvage recovers messages from the data folder of a stopped node, and sends them to a running cluster that lacks them. These
// messages include the node's spool: the sends that the node buffered on its disk while it reached no leader. After a takeover, in which
// the survivors of a disaster form a new cluster, they also include the messages and XA transaction branches after the point where the old
// and the new log diverge.
//
// Only data that producers and consumers have sent is salvaged. The new cluster recreates derived data itself, such as the delivery of a
// delayed message. The package therefore keeps no state, and salvaging the folders of several nodes stores each message only once.
package salvage
