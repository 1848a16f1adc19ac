// Package archive manages the backups in a folder or a bucket. It creates backups as a client of the HTTP API, and lists, verifies and
// reads them without a server. docs/formats/backups.md describes the files.
//
// The command `metaq backup` connects to both the server and the backup location. The server therefore needs no bucket credentials, and
// never writes to a path that a caller chooses.
package archive
