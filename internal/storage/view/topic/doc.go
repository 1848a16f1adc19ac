// Package topic is the view of the topics' configuration: queues, permissions and attributes.
//
// It folds PutTopic and DeleteTopic into a table of package catalog. The table's data version counts the changes, as RocketMQ's name
// servers and tools expect.
//
// Readers hold the shard's state lock shared; folding holds it exclusively.
package topic
