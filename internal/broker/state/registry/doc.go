// Package registry creates topics, groups and light queues (RocketMQ's index-only queues) on first use, within their limits. The [Registry]
// also creates the system topics and groups that every broker has.
package registry
