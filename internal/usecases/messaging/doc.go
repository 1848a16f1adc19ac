// Package messaging sends and receives messages in the plain types of the HTTP API and the console. It checks and converts; the gateway does the rest.
package messaging
