// Package apiclient is how commands and tests call the HTTP API of a server. It sends and reads JSON, follows cursors, and returns refusals as
// problems. It knows no route: callers bring the path and the types.
package apiclient
