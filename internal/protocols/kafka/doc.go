// Package kafka serves Kafka's protocol through package gateway. Each node is a Kafka broker, and each partition is a queue. The leader of
// the control shard, which stores the cluster's metadata, is Kafka's controller, and the coordinator of all groups. A node that does not
// lead a partition answers with a not-leader error, and the client then connects to the leader.
//
// A connection's requests are served one at a time, as in Kafka, because the responses must keep their order. The next request is read
// meanwhile, so that a blocked request ends when the client disconnects. For a consumer with a backlog, the connection also reads the
// records of the next fetch ahead.
//
// The server supports neither Kafka's leader epochs nor its incremental fetch sessions. Clients see that in the responses, and work without
// these features.
package kafka
