// Package archiveread reads index entries and records from the archive, which keeps old messages as objects in a bucket or folder. Each
// shard has one [Reader].
//
// Each object has a table that lists the locations of its blocks. Adjacent blocks of a queue are fetched together, as a chunk. When a
// consumer starts to read a chunk, the next chunk is fetched in the background. The shards of a node share one [Cache] of tables, chunks
// and decompressed blocks.
//
// Requests to the bucket have their own limit, which is shared among consumer groups in the same way as the limit on disk reads (package
// diskbudget). A reader releases its permit for disk reads before it waits for the bucket, so a slow bucket never delays consumers that
// read the local log.
//
// This package reports a message as deleted only if the shard's own list of archived objects says so. If an object is missing or damaged,
// consumers stop at that object instead of skipping its messages.
package archiveread
