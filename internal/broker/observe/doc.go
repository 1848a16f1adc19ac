// Package observe is the folder of the part of the broker that reports on a shard without changing its messages: metrics, periodic
// samples, search, and the audit trail.
package observe
