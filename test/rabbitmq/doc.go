// Package rabbitmq runs applications that were written for RabbitMQ against three nodes that are killed in turn. The script ./run builds them
// and starts the test, which has the build tag rabbitmq.
package rabbitmq
