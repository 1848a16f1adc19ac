// Package importing is a shard's side of the import of another broker.
//
// Until the switch the shard is a copy of the source: [Service.Copy] stores each message at the offset and with the time that it has there, and nothing
// else writes to the queues. [Service.Seal] notes where the copy ends. From then on the shard serves clients, and [Service.Adopt] stores what the source
// has besides as new messages: late arrivals, delayed messages and open transactions.
//
// Every operation can be repeated, so the importer keeps no state of its own.
//
// Because offsets stay the same, the offsets of groups need no translation. A late arrival is adopted in one entry with the cursor of its
// queue. A delayed or half message is adopted unless the key index finds the message or its delivery. The phase of an import is a record of
// the control shard, from which each node derives what the shard refuses.
package importing
