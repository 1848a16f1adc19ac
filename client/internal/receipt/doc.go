// Package receipt reads the receipts (POP_CK) of popped messages, and makes the requests that name them.
package receipt
