// Package pop receives messages that a member has for a limited time, renews that time, and acknowledges the messages. It works on stored records and
// their receipts; the public Receiver makes deliveries of them.
//
// Goroutines: the one that calls [Receiver.Run], and one for each broker while its messages are renewed or acknowledged.
package pop
