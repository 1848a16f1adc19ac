// Command grpc runs scenarios with RocketMQ's official gRPC clients against servers that it starts. The script ./run builds this command,
// and a driver and an example program for each client language.
//
// A driver is a thin program around an unmodified client. It reads one JSON [command] per line, executes the commands concurrently,
// and writes an [answer] with the same call number for each. It ends when its input ends.
//
//	start      creates a client of a kind (producer, simple, push or lite) under a name
//	send       sends a message; with a transaction it then commits, rolls back or leaves it open
//	recall     recalls a delayed message
//	receive    one receive of a simple consumer
//	ack        acknowledges a received message
//	change     changes the invisible time of a received message
//	subscribe  subscribes to a lite topic
//	fail, mend makes all listeners fail, or succeed again; only in the Java driver, for test/floods
//
// When the client calls a message listener or a transaction checker, the driver writes an answer without a call number. The message's
// properties control these callbacks: a listener fails as many attempts as the property "fail" says, and a checker returns the value of the
// property "check".
package main
