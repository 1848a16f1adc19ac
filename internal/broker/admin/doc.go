// Package admin has what administrators ask for and change: topics, groups, offsets, messages and connected clients.
//
// A request that waits for a client bypasses the worker pool, so clients that do not answer cannot block other requests.
package admin
