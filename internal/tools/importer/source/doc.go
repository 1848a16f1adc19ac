// Package source reads a running Apache RocketMQ by its own protocol, and fences its brokers. Only the methods in fence.go change anything.
package source
