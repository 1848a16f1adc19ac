// Package testcluster runs real servers inside a test's process, alone or as a cluster on loopback.
//
// A [Node] can be started, stopped and killed like a process, and keeps its address across restarts. A [Config] gives each start of a node
// its settings, its disk and the nodes to join, so a node can restart on the same folder, on another folder, or in a larger cluster.
// [Node.CutLink] and [Cluster.Isolate] cut connections between nodes, while clients can still connect. A [Cluster] finds leaders and waits
// for elections, which take real time. Timeouts exist only to fail a test that hangs.
//
// Most tests use the public package metaqtest, which adds in-memory disks, an adjustable clock and faults on client connections. Users link
// metaqtest into their own programs, so this package imports neither testing nor testify.
package testcluster
