// Package group is what the parts of a consumer have in common. A [Member] asks brokers who else is in the group, which queues they assign, and for
// the locks of ordered queues. A [Queue] asks for its offsets.
//
// The packages fetch, pop, progress, origin and retry each do one job for a Member.
package group
