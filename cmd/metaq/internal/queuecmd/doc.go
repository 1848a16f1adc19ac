// Package queuecmd implements `metaq queue`, which shows, purges and deletes the queues that RabbitMQ's clients declare.
package queuecmd
