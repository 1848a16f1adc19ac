// Package apiclient is the client with which commands and tests call a server's HTTP API. A [Client] sends and reads JSON, and returns
// error responses as problem details (RFC 9457). [All] follows pagination cursors. The package defines no routes: callers supply the path
// and the types.
package apiclient
