// Package amqp serves AMQP 0-9-1 as RabbitMQ's clients expect it, on the queues and exchanges of package queues.
//
// One goroutine reads the frames of a connection, and runs its methods in order. It does not wait for messages or acknowledgements to be
// stored: each channel has a publisher and a goroutine that stores its acknowledgements in batches. A method whose answer depends on those
// waits for both first. Each consumer has a goroutine, which leases as many messages as its prefetch allows.
//
// All frames for the client pass one buffer, which another goroutine writes. So a client that publishes without reading blocks only its own
// consumers.
//
// A stored message has its encoded properties unchanged, and its simple headers also as ordinary properties: see package mapping.
package amqp
