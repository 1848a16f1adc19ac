// Package group contains what the parts of a consumer share. A [Member] asks brokers for the group's members, for its queue assignment, and
// for the locks of ordered queues. A [Queue] asks its broker for offsets.
//
// The packages fetch, pop, progress, origin and retry each do one job for a Member.
package group
