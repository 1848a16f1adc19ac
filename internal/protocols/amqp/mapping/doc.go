// Package mapping translates between AMQP's properties, arguments and reply codes, and the messages, queues and refusals of package queues.
// STOMP uses it too, so that the clients of both protocols share messages and declarations, as they do on RabbitMQ.
package mapping
