// Package collector measures a shard's rates, lag and health (a [sample.Reading]) from the shard's existing indexes and counters, so that
// requests need no extra counting. A [Sampler] takes the readings, and [LagTopics] decides which topics count towards a group's lag.
//
// The message rates of topics are computed every 10 s from the end offsets of their queues.
package collector
