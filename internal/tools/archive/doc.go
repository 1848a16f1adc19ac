// Package archive keeps backups in a place: it creates them as a client of the HTTP API, and lists, verifies and reads them without a server.
// docs/formats/backups.md describes the files.
//
// Because the command talks to both sides, a server needs no keys of a bucket, and writes no file that a caller names.
package archive
