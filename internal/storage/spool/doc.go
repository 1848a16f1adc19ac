// Package spool keeps messages in synced files on one node, until a shard's leader is reachable and has stored them. It does not know what
// a message contains. docs/formats/spool.md describes the files.
package spool
