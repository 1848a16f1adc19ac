// Package dedupredis has a Redis server know which messages were handled. It is a store for package dedup.
//
// Each message takes a key, metaq:dedup:NAME/ID (begun otherwise by [Prefix]), which ends after a week ([Keep]). A business key or a
// chosen ID takes three keys. What Redis forgets, by a crash or because it evicts keys, may be handled again:
// it needs appendonly yes and maxmemory-policy noeviction.
//
// Goroutines: those of the Redis client. Files: none.
package dedupredis
