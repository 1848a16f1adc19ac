// Package disk hides the differences between operating systems and file systems: interrupted calls, file locks, free space and open files
// that are removed.
package disk
