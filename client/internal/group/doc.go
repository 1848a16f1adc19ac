// Package group makes the broker requests that all kinds of consumer need. A [Member] is a client's identity in a consumer group. A Member
// asks brokers for the list of the group's members, for its assigned queues, and for the queue locks that ordered consumption needs. A
// [Queue] asks its broker for offsets.
//
// The sibling packages build on Member: fetch (pulling), pop (receiving with a lease), progress (committed offsets), origin (start offsets)
// and retry (failed messages).
package group
