// Package grpcapi serves the gRPC protocol of RocketMQ 5 (apache.rocketmq.v2.MessagingService) on the gateway.
//
// A refusal is a status in the response, not a gRPC error, because that is where clients look. No call depends on an earlier one: clients
// differ in their order, and a load balancer may spread them over nodes.
//
// Package remoting recognizes HTTP/2, also behind TLS, and passes the connection here. The node verifies the signature of each call by its
// own replica of the control shard. Each client ID and user on a connection has a gateway session, which ends with the connection, or after
// client-expiry without a call. The telemetry stream is the way from that session to the client. No call needs the stream, because receipts
// and transaction IDs name their shard and position.
package grpcapi
