// Package registry automatically creates topics, groups and light queues on first use, up to the limits on their numbers. A light queue is
// RocketMQ's term for a queue that only indexes messages of another topic. The [Registry] also creates the system topics and groups that
// every broker has.
package registry
