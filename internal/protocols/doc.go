// Package protocols holds the ways into a server: the classic protocol, the name server, gRPC, the HTTP API and the console.
// A handler decodes a request, calls the gateway, the broker or a use case, and encodes the result. A handler decides nothing.
package protocols
