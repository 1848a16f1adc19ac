// Package deferred administers messages that are stored but not yet in their queues: delayed messages, open transactions and XA branches.
// It lists them across all shards, and lets an operator recall, commit or roll back one on behalf of its producer.
package deferred
