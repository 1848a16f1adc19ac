// Package disk hides how operating systems and file systems differ in interrupted system calls, file locks, free space, and the removal of
// files that are still open.
package disk
