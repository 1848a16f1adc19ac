// Package rabbitfile converts RabbitMQ's definitions.json, of a whole broker or of one virtual host, into MetaQ's definitions, and says
// what it skips. It reads arguments with package mapping, so a client later finds what it would have declared itself.
package rabbitfile
