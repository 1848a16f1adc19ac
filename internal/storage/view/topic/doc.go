// Package topic is the view (state computed from a shard's log) of the topics' configuration: queues, permissions and attributes.
//
// It applies the log commands PutTopic and DeleteTopic to a table of package catalog. The table's version number counts the changes, as
// RocketMQ's name servers and tools expect.
//
// Readers must hold the shard's state lock for reading. The shard holds that lock for writing while it applies log entries.
package topic
