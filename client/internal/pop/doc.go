// Package pop receives messages from brokers with a lease (RocketMQ calls this a pop), renews the leases, and acknowledges the messages.
// The package handles messages in the broker's stored encoding, each with a receipt, which is a string that identifies the lease. The type
// Receiver of the public package client converts these messages to the public message type.
//
// Goroutines: the one that calls [Receiver.Run], and one for each broker while lease renewals or acknowledgements are being sent to that
// broker.
package pop
