// Package archiveread reads index entries and records from the archive.
//
// An object's table says where its blocks are. Neighbouring blocks of a queue are fetched together, as a chunk, and a consumer that begins a chunk has
// the next one fetched in the background. A node's shards share one [Cache] of tables, chunks and expanded blocks.
//
// Requests to the bucket wait in a budget of their own, which shares them among groups as the disk's does. A reader gives its turn at the disk back
// before it waits, so a slow bucket never delays readers of the log.
//
// No error of this package says that a message is gone, unless the catalog says so: a missing or damaged object stops its readers.
package archiveread
