// Package stomp serves STOMP 1.0 to 1.2, also over WebSocket, with the destinations of RabbitMQ's plugin, on the queues and exchanges of
// package queues. Headers become AMQP's properties and arguments, so the clients of both protocols share messages and queues.
//
// One goroutine reads the frames of a connection, and serves them in order. It does not wait for messages to be stored, and stores the
// acknowledgements of one read together. Any other frame waits for both first. Each subscription has a goroutine, which leases as many
// messages as its prefetch allows, and writes them itself.
//
// As in RabbitMQ, a frame that is only misspelt gets an ERROR and leaves the connection open: Spring's relay sends all messages of an
// application on one connection. Any other error ends it.
package stomp
