// Package archiveread reads index entries and records from the archive in object storage. Each shard has one [Reader].
//
// Each object has a table that lists the locations of its blocks. Adjacent blocks of a queue are fetched together, as a chunk. When a
// consumer starts to read a chunk, the next chunk is fetched in the background. The shards of a node share one [Cache] of tables, chunks
// and decompressed blocks.
//
// Requests to the bucket have their own budget, which is shared among groups like the disk budget. A reader releases its disk permit before
// it waits for the bucket, so a slow bucket never delays readers of the log.
//
// An error of this package reports a message as deleted only if the catalog says so. A missing or damaged object stops its readers, so that
// they do not skip messages.
package archiveread
