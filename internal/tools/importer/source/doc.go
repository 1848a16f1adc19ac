// Package source reads a running Apache RocketMQ cluster over the classic protocol, and fences its brokers so that they stop serving
// clients. Only the methods in fence.go change the cluster.
package source
