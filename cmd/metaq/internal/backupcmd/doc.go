// Package backupcmd implements `metaq backup`: create, list, verify, restore and release. Only create and release call a server. Packages
// archive and restore do the work; this package has the flags, the progress line and the output.
package backupcmd
