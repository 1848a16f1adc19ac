// Package amqptest is a small client of AMQP 0-9-1 for tests, which see each method that the server sends.
package amqptest
