// Package orderkey maps an order key, which messages share if they must stay in order, to a queue. The Go client, the server and the
// command line all use this mapping.
//
// A topic's [Layout] has its [Partitioner]. With one of Kafka's, a key gets the partition that Kafka's producers choose for it.
//
// The mapping must never change: messages of one key stay in order only while all senders, of every release, choose the same queue.
package orderkey
