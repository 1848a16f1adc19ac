// Package sizing estimates the nodes, cores, disks and network that a load needs.
//
// The constants of the formulas were measured on three nodes. docs/operations/sizing.md has the formulas, and test/cluster compares their
// results with real clusters of five and seven nodes.
package sizing
