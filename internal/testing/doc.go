// Package testing holds the support of tests: the scenarios that all protocols must pass, the cluster inside a test's process, on which
// metaqtest builds too, and the checks of the architecture and the manual. The program imports none of these packages.
package testing
