// Package source is a client of a running Apache RocketMQ cluster, over the classic protocol. It reads the cluster as the source of an
// import into MetaQ. Only two files change the cluster: fence.go makes brokers stop serving clients, for the switch to MetaQ, and write.go
// stores definitions, messages and offsets, for the way back.
package source
