// Command grpc runs scenarios with RocketMQ's official gRPC clients against servers that it starts. The script run builds it, with one driver and
// one example for each language.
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
//	fail, mend makes all listeners fail, or succeed again; only in Java, for test/floods
//
// Each call of a listener or a transaction checker is written as an answer without a call number. The message's properties decide its result:
// a listener fails as many attempts as "fail" says, and a checker answers with the value of "check".
package main
