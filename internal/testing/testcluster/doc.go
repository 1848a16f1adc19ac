// Package testcluster runs real servers inside a test's process, alone or as a cluster on loopback.
//
// A [Node] keeps its address while its simulated processes are started, stopped and killed. A [Config] gives each process its settings, its
// disk and the nodes to join, so a node can restart on the same folder, on another folder, or in a larger cluster. [Node.CutLink] and
// [Cluster.Isolate] cut connections between nodes, while clients can still connect. A [Cluster] finds leaders and waits for elections,
// which take real time. Deadlines serve only to end a wait that hangs.
//
// Most tests use the public package metaqtest, which adds in-memory disks, an adjustable clock and faults on client connections. Users link
// metaqtest into their own programs, so this package imports neither testing nor testify.
package testcluster
