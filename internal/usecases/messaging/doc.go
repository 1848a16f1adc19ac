// Package messaging sends and receives messages for the HTTP API and the console. It validates and converts requests, and passes them to
// package gateway, which reaches the shards' leaders.
package messaging
