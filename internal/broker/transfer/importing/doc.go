// Package importing implements a shard's side of an import from another broker, called the source.
//
// Until clients switch over, the shard is a copy of the source: [Service.Copy] stores each message with its original offset and store time,
// and nothing else writes to the queues. [Service.Seal] records where the copy ends. From then on the shard serves clients, and
// [Service.Adopt] stores the source's remaining messages as new messages: late arrivals (messages that the source stored after the end of
// the copy), delayed messages and open transactions.
//
// Every operation is idempotent, so the importer keeps no state of its own. The log entry that stores a late arrival also records how far
// the import has read the source's queue. A delayed or transactional message is skipped if a lookup by its message key finds the message,
// or the copy that was stored when it was delivered.
//
// Because message offsets stay the same, the offsets of groups need no translation. The current phase of an import is stored as a record in
// the cluster's metadata. From that record, each node derives which requests the shard refuses.
package importing
