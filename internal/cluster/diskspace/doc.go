// Package diskspace checks a change of the layout against the disks of the nodes that get replicas. It only computes; package cluster collects
// the [Survey] from the nodes.
package diskspace
