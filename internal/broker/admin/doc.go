// Package admin implements a shard's administrative operations: it inspects and changes topics, groups, offsets, messages and connected
// clients. [Features] lists the services that the operations use, and an [Admin] runs the operations on behalf of one caller.
//
// A request that waits for an answer from a connected client bypasses the broker's pool of worker goroutines, so clients that do not answer
// cannot block other requests.
package admin
