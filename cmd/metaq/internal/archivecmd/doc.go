// Package archivecmd implements `metaq archive`. The archive is the object storage to which a server uploads old messages. The subcommands
// show the archive's status, verify its objects, choose the server that may delete objects (the owner), recover topics, and read objects
// without a server.
package archivecmd
