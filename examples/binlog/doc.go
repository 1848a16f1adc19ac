// Binlog is an example that copies database row changes to a replica, in order for each row, while consumers join and leave the group.
//
//	go run ./examples/binlog
//
// A writer numbers the changes of each row, and sends them with the row's key as their OrderKey. A consumer group applies the changes
// (replica.go). The group has one member, then two that share the queues, and finally only the second member (main.go).
//
// The final table shows which changes of a row each member has applied.
//
//	customers/1   first 1-461, second 462-949     the first member applied changes 1 to 461; then the row's queue was reassigned
//	…
//	8 rows, 7592 changes, none missing, none out of order; 0 came twice
//
// A change arrives twice if its offset was not committed before its queue was reassigned. The replica detects duplicates by their numbers,
// and counts them.
//
// The example starts its own server in a temporary folder. With -server host:port it uses your server.
package main
