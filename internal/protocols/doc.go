// Package protocols contains the server's front ends: the classic protocol, the name server, gRPC, Kafka's protocol, the HTTP API and the
// console. A handler decodes a request, calls the gateway, the broker or a use case, and encodes the result. Handlers contain no business
// logic.
package protocols
