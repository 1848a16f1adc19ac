// Package backupcmd has the commands of `metaq backup`: create, list, verify and restore. Only create talks to a server. Package archive does the
// work; this package has the flags, the progress line and the output.
package backupcmd
