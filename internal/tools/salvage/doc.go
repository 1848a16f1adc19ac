// Package salvage reads the data folder of a stopped node, and sends a cluster the data that the cluster lacks. That data includes the
// node's spool: the sends that the node accepted while it reached no leader. After a takeover, in which the survivors of a disaster form a
// new cluster, it also includes the messages and XA branches after the point where the old and the new log diverge.
//
// Only data that producers and consumers have sent is salvaged. The new cluster recreates derived data itself, such as the delivery of a
// delayed message. The package therefore keeps no state, and salvaging the folders of several nodes stores each message only once.
package salvage
