// Package receipt parses the receipts (POP_CK) that identify the leases of received messages, and builds the requests that refer to those
// leases.
package receipt
