// Package pop leases messages from brokers, renews the leases, and acknowledges the messages. It works on stored records and their
// receipts, which identify the leases. The type Receiver of the public package client converts them to its own message type.
//
// Goroutines: the one that calls [Receiver.Run], and one for each broker while its messages are renewed or acknowledged.
package pop
