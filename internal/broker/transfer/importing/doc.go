// Package importing implements a shard's side of an import from another broker, called the source.
//
// Until clients switch over, the shard is a copy of the source: [Service.Copy] stores each message with its original offset and store time,
// and nothing else writes to the queues. [Service.Seal] records where the copy ends. From then on the shard serves clients, and
// [Service.Adopt] stores the source's remaining messages as new messages: late arrivals, delayed messages and open transactions.
//
// Every operation is idempotent, so the importer keeps no state of its own. A late arrival is stored in the same log entry as the cursor of
// its queue. A delayed or half message is stored unless the key index finds the message or its delivery.
//
// Because message offsets stay the same, the offsets of groups need no translation. The phase of an import is a record in the control
// shard, from which each node derives which requests the shard refuses.
package importing
