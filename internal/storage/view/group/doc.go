// Package group is the view of the consumer groups' configuration.
//
// It folds PutGroup and DeleteGroup into a table of package catalog. The table's data version counts the changes, as RocketMQ's name
// servers and tools expect.
//
// Readers hold the shard's state lock shared; folding holds it exclusively.
package group
