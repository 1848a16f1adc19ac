// Package testcluster runs real servers inside a test's process, alone or as a cluster on loopback.
//
// A [Node] keeps its address while its processes are started, stopped and killed. A [Config] gives each process its settings, its disk and the nodes
// to join, so a node can restart on the same folder, on another one, or in a larger cluster. [Node.CutLink] and [Cluster.Isolate] cut connections
// between nodes; clients still reach them. A [Cluster] finds leaders and waits for elections, which take real time. A deadline only ends a wait that
// hangs.
//
// The public package metaqtest adds disks in memory, a movable clock and faults on the connections of clients; most tests use that package. It ends up
// in other people's programs, so this package imports neither testing nor testify.
package testcluster
