// Package orderkey maps an order key to a queue, for the Go client, the gateway, transaction branches and the command line.
//
// The mapping must never change: messages of one key stay in order only while all senders, of every release, choose the same queue.
package orderkey
