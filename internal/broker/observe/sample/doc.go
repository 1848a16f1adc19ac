// Package sample defines the periodic measurements of rates, lag and health that alarms, metrics, lists and charts share.
//
// Each replica of a shard produces a [Reading]. The leader of the control shard, which manages the cluster, collects the readings of all
// nodes, sums them with [Merge], and publishes the resulting [Sample] in a [Feed]. Readings and samples are immutable, their lists are
// sorted by name, and their rates are per second.
package sample
