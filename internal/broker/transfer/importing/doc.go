// Package importing implements a shard's side of an import from another broker, called the source.
//
// Until clients switch over, the shard is a copy of the source: [Service.Copy] stores each message with its original offset and store time,
// and nothing else writes to the queues. [Service.Seal] records where the copy ends. From then on the shard serves clients, and
// [Service.Adopt] stores the source's remaining messages as new messages: late arrivals (messages that the source stored after the end of
// the copy), delayed messages and open transactions.
//
// Every operation is idempotent, so the importer keeps no state of its own. A late arrival is stored in the same log entry as the import's
// progress in its queue. A delayed or transactional message is stored unless the index of message keys finds that message or its delivered
// copy.
//
// Because message offsets stay the same, the offsets of groups need no translation. The phase of an import is a record in the cluster's
// metadata. From that record, each node derives which requests the shard refuses.
package importing
