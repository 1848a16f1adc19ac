// Package namespace adds a namespace to the names of topics and groups, and removes it, as RocketMQ's clients do: the servers know "orders"
// as "NAMESPACE%orders".
package namespace
