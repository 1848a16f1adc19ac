// Package testing holds what only tests use: the scenarios that all protocols must pass, the clusters that tests start,
// and the checks of the architecture and the manual.
package testing
