// Package diskspace checks whether the nodes have enough disk space for the replicas that a new placement of shards would give them. It
// does no I/O; package cluster collects the input, a [Survey], from the nodes.
package diskspace
