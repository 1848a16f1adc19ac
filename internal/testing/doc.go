// Package testing groups the test support packages: the scenarios that all protocols must pass, the in-process cluster that metaqtest also
// uses, and the checks of the architecture and the manual. The metaq program imports none of these packages.
package testing
