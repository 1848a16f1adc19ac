// Unpaid is an example that cancels orders that are not paid in time.
//
//	go run ./examples/unpaid
//
// For each order, the shop sends a delayed message, which is delivered at the payment deadline, here after two seconds. If the order is
// paid earlier, the shop recalls (cancels) the message.
//
// The output follows three orders:
//
//	order 1 is paid, and its message is taken back
//	order 3 is paid, and its message is forgotten   the shop does not recall this message
//	order 2 is cancelled: it was not paid in time
//	order 3 is paid: nothing to do                  the shop checks the order's state before it cancels
//	2 of 3 messages came
//
// The example starts its own server in a temporary folder. With -server host:port it uses your server: MetaQ, or RocketMQ 5.4 or later.
package main
