// Package sampling takes the [sample.Reading] of a shard from its views and counters, so that requests need count nothing for it.
package sampling
