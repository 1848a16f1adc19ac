// Package messaging sends and receives messages for the HTTP API and the console. It validates and converts requests, and passes them to
// the gateway.
package messaging
