// Package backupcmd implements `metaq backup` with the subcommands "create", "list", "verify", "restore" and "release". The subcommand
// "release" lets a restored server replace the server that was backed up. Only "create" and "release" call a server. Packages tools/archive
// and tools/restore do the work; this package has the flags, the progress line and the output.
package backupcmd
