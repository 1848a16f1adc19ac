// Package history keeps the last 24 hours of rates, lags and sizes, for charts.
//
// A point has the highest value of each series in a span of time. The leader of the control shard makes a point of every few samples, and merges
// points as they age, so no peak is lost. Each point is a file that every node keeps. A file is named by its span and is obsolete once another
// covers that span, so nodes agree by exchanging the files that they lack. Only the leader has points in memory.
package history
