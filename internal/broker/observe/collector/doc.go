// Package collector takes the [sample.Reading] of a shard from its views and counters, so that requests need count nothing for it.
//
// The rates of topics come from the ends of their queues, every 10 s.
package collector
