// Package source reads a running Apache RocketMQ cluster over the classic protocol, as the source of an import into MetaQ. For the switch
// to MetaQ, the package also makes the RocketMQ brokers stop serving clients, which is called fencing. Only the methods in fence.go change
// the cluster.
package source
