// Package archiveread reads index entries and records from the archive, which keeps old messages as objects in a bucket or folder. Each
// shard has one [Reader].
//
// Each object has a table that lists the locations of its blocks. Adjacent blocks of a queue are fetched together, as a chunk. When a
// consumer starts to read a chunk, the next chunk is fetched in the background. The shards of a node share one [Cache] of tables, chunks
// and decompressed blocks.
//
// Requests to the bucket have their own budget, which is shared among groups as disk reads are (package diskbudget). A reader releases its
// permit to read the disk before it waits for the bucket, so a slow bucket never delays readers of the log.
//
// This package reports a message as deleted only if the shard's own list of archived objects says so. A missing or damaged object stops its
// readers, so that they do not skip messages.
package archiveread
