// Package observe groups the broker's packages that report on a shard without changing its messages: metrics, periodic samples, search, and
// the audit trail.
package observe
