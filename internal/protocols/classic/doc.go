// Package classic serves RocketMQ's classic protocol: it decodes a request, calls the broker or the name server, and encodes the answer.
// What a request does is for those two to decide.
//
// Each driver of connections has a worker with a [broker.Loop], which answers through conn. Administration may block, so it runs on the
// broker's pool with a copy of the request. table.go names the handler of each request code; errors.go turns reasons into codes.
//
// In a cluster it also passes requests on to the leader, and holds them during an election (proxy.go); doubt.go has the next leader settle sends in flight.
package classic
