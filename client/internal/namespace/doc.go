// Package namespace translates the names of topics and groups as RocketMQ's clients do: orders is NAMESPACE%orders to the servers.
package namespace
