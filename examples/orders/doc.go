// Orders is an example shop that takes orders while its message server is down, and bills each order once.
//
//	go run ./examples/orders
//
// An order is a row in the shop's database. The message about the order is written to an outbox table in the same database transaction, and
// is sent from there. Billing is a consumer whose handler takes effect once for each message. shop.go has both parts; main.go runs them and
// stops the server for a while.
//
// The important lines of the output are:
//
//	the server is stopped
//	orders 4, 5 and 6 are taken, 3 messages wait     the shop does not notice
//	the server is back
//	billed: [4 5 6]                                  the outbox has sent the waiting messages
//	the message of order 1 is sent again             like a producer's retry after a lost response
//	7 messages came, 6 bills were written
//
// The example starts its own server in a temporary folder. With -server host:port it uses your server, and does not stop it.
package main
