// Package backupcmd implements `metaq backup`: create, list, verify, restore, and release, which lets a restored server replace the
// original. Only create and release call a server. Packages tools/archive and tools/restore do the work; this package has the flags, the
// progress line and the output.
package backupcmd
