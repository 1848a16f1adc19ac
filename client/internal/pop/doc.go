// Package pop leases messages from brokers, renews the leases, and acknowledges the messages. It works on stored records and their
// receipts; the public Receiver converts them to deliveries.
//
// Goroutines: the one that calls [Receiver.Run], and one for each broker while its messages are renewed or acknowledged.
package pop
