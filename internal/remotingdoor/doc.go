// Package remotingdoor serves RocketMQ's classic protocol: it decodes a request, calls the broker or the name server, and encodes the answer.
// It decides nothing.
//
// Each driver of connections has a worker with a [broker.Loop], which answers through conn. Administration may block, so it runs on the
// broker's pool with a copy of the request. table.go names the handler of each request code; errors.go turns reasons into codes.
package remotingdoor
