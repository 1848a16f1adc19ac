// Package protocols contains the server's front ends: RocketMQ's classic protocol, the name server, gRPC, Kafka's protocol, the HTTP API
// and the console. A handler decodes a request, calls package gateway, package broker or a package of internal/usecases, and encodes the
// result. Handlers contain no business logic.
package protocols
