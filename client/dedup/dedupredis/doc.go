// Package dedupredis is a store for package dedup that records handled messages in Redis.
//
// Each message uses one key, metaq:dedup:NAME/ID, which expires after a week. [Prefix] changes the prefix, and [Keep] the expiry. A message
// that is identified by a business key (see dedup.By) or an application-chosen ID is deduplicated per topic, and uses three keys.
//
// If Redis loses keys in a crash or evicts them, their messages may be handled again. Configure Redis with appendonly yes and
// maxmemory-policy noeviction.
//
// Goroutines: only the Redis client's. Files: none.
package dedupredis
