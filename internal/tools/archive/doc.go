// Package archive keeps backups in a place: it creates them as a client of the HTTP API, and lists, verifies and reads them without a server.
// docs/formats/backups.md describes the files.
package archive
