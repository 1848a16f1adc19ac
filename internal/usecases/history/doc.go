// Package history keeps the last 24 hours of rates, lags and sizes, for charts.
//
// A point has the maximum of each series within a time span. The leader of the control shard, which manages the cluster, combines every few
// periodic measurements into a point, and merges points as they age, so no peak is lost. Every node stores each point as a file. A file is
// named after its span, and is obsolete once another file covers that span. Nodes therefore converge by exchanging missing files. Only the
// leader has the points in memory.
package history
