// Package history keeps the last 24 hours of rates, lags and sizes, for charts.
//
// A series is one measured quantity over time. A point has the maximum of each series within a time span, so no peak is lost. The leader of
// the control shard, which manages the cluster, combines several periodic measurements into one point, and merges older points into points
// with longer spans. Only the leader has the points in memory.
//
// Every node stores each point as a file that is named after its span. A file is obsolete once another file covers that span. So nodes
// synchronize their histories by only exchanging the files that they lack.
package history
