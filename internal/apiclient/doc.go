// Package apiclient is how commands and tests call the HTTP API of a server.
package apiclient
