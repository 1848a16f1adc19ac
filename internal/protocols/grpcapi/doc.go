// Package grpcapi serves the gRPC protocol of RocketMQ 5 (apache.rocketmq.v2.MessagingService) through package gateway, which chooses
// shards and finds their leaders.
//
// A refused request gets a response with an error status instead of a gRPC error, because RocketMQ's clients check only that status. No
// call depends on an earlier call: clients differ in the order of their calls, and a load balancer may spread the calls over nodes.
//
// Package remoting recognizes HTTP/2, also behind TLS, and passes the connection to this package. The node verifies the signature of each
// call against its own replica of the cluster's metadata. Each pair of client ID and user on a connection has a gateway session, which ends
// with the connection, or when no call has come for the time of the setting client-expiry. The session sends the server's requests to the
// client on the telemetry stream, the protocol's bidirectional stream. Other calls work without that stream, because the receipts of
// received messages and the IDs of transactions contain their shard and log position.
package grpcapi
