// Package sample is the periodic reading of rates, lag and health that alarms, metrics, lists and charts share.
//
// Each replica of a shard gives a [Reading]. The leader of the control shard collects those of all nodes, sums them with [Merge] and publishes
// the [Sample] in a [Feed]. Readings and samples are immutable, their lists are sorted by name, and their rates are per second.
package sample
